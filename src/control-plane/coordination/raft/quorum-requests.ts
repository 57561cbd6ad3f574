import type { BrokerId } from '../../../foundation/base/index.ts'
import type { ActiveController, ControllerResponse } from '../../controller/index.ts'
import { type RescueNote, rescueNoteOf, withoutRescueRoles } from '../../metadata/index.ts'
import type { MemberState, MembershipResult, NodeId, RaftNode, Voter } from '../../raft/index.ts'
import type {
  ChangeVotersResult,
  ControllerChannel,
  ControllerRequestKind,
  ControllerRequests,
  QuorumFacts,
  QuorumMember,
  QuorumRequests,
} from '../controller-channel.ts'

type Raft = Pick<RaftNode, 'describe' | 'addVoter' | 'updateVoter' | 'removeVoter'>
type ResponseTo<Kind extends ControllerRequestKind> = Promise<ControllerResponse<ControllerRequests[Kind]['response']>>
type Handler<Kind extends ControllerRequestKind> = (request: ControllerRequests[Kind]['request']) => ResponseTo<Kind>
type Handlers = { readonly [Kind in keyof QuorumRequests]: Handler<Kind> }

/** Resolves with the reason why this voter does not respond at `endpoint`, or with undefined if it does. */
export type EndpointCheck = (voter: Voter & { readonly endpoint: string }) => Promise<string | undefined>

/** A voter silent for longer counts as absent when another is removed. Spans several heartbeats. */
const maxSilenceMs = 500

const notLeader = { ok: false, reason: 'not-controller', mayBeStored: false } as const
const mayHaveHappened = { ok: false, reason: 'not-controller', mayBeStored: true } as const

/** Routes metadata requests to the active controller and quorum requests to Raft. Only the leader accepts them. */
export class LeaderChannel implements ControllerChannel {
  readonly #raft: Raft
  readonly #controller: ActiveController
  readonly #handlers: Handlers
  readonly #checkEndpoint: EndpointCheck | undefined

  constructor(raft: Raft, controller: ActiveController, checkEndpoint?: EndpointCheck) {
    this.#checkEndpoint = checkEndpoint
    this.#raft = raft
    this.#controller = controller
    this.#handlers = {
      describeQuorum: async () => this.#describe(),
      addVoter: async ({ id, directoryId, endpoint, timeoutMs }) => {
        const voter = { id: id as number as NodeId, directoryId, endpoint }
        const refusal = this.#hasVoteAgain(voter) ? undefined : await this.#endpointRefusal(voter)
        if (refusal !== undefined) return refusal
        const result = await this.#raft.addVoter(voter, { timeoutMs })
        const isDone = !result.ok && result.reason === 'duplicate-voter' && this.#hasVoteAgain(voter)
        return isDone ? { ok: true, index: 0, response: { ok: true } } : responseOf(result)
      },
      updateVoter: async ({ id, directoryId, endpoint, timeoutMs }) => {
        const voter = { id: id as number as NodeId, directoryId, endpoint }
        return (await this.#endpointRefusal(voter)) ?? responseOf(await this.#raft.updateVoter(voter, { timeoutMs }))
      },
      removeVoter: async ({ id, directoryId, timeoutMs }) => {
        const refusal = this.#removalRefusal(id)
        if (refusal !== undefined) return { ok: true, index: 0, response: refusal }
        if (this.#rescueNote()?.formerVoters.has(id)) {
          const ended = await this.#controller.loop.submit((head) => ({
            records: withoutRescueRoles(head, [id], 'voter'),
            response: { ok: true } as const,
          }))
          if (!ended.ok || !this.#raft.describe()?.voters.some((voter) => (voter.id as number) === id)) return ended
        }
        return responseOf(await this.#raft.removeVoter({ id: id as number as NodeId, directoryId }, { timeoutMs }))
      },
    }
  }

  ask<Kind extends ControllerRequestKind>(kind: Kind, request: ControllerRequests[Kind]['request']): ResponseTo<Kind> {
    // The two handler tables together cover every kind, but the compiler cannot see that.
    const handler = (this.#handlers as { readonly [Each in Kind]?: Handler<Each> })[kind]
    if (handler !== undefined) return handler(request)
    const decide = this.#controller as {
      ask(kind: Kind, request: ControllerRequests[Kind]['request']): ResponseTo<Kind>
    }
    return decide.ask(kind, request)
  }

  #rescueNote(): RescueNote | undefined {
    const { head } = this.#controller.loop
    return head && rescueNoteOf(head)
  }

  /** After a rescue the leader adds voters by itself. A script that adds them too must not fail. */
  #hasVoteAgain({ id, directoryId }: Voter): boolean {
    const voters = this.#rescueNote() === undefined ? [] : (this.#raft.describe()?.voters ?? [])
    return voters.some((voter) => voter.id === id && voter.directoryId === directoryId)
  }

  /**
   * A voter with a wrong address works over its own connections until it has to lead, so the address is tried before it is
   * stored. Raft decides about a node that the leader has not heard from, which may still be starting.
   */
  async #endpointRefusal(
    voter: Parameters<EndpointCheck>[0],
  ): Promise<ControllerResponse<ChangeVotersResult> | undefined> {
    const { voters = [], observers = [] } = this.#raft.describe() ?? {}
    const known = [...voters, ...observers].find(
      ({ id, directoryId }) => id === voter.id && directoryId === voter.directoryId,
    )
    const isStored = known !== undefined && voters.includes(known) && known.endpoint === voter.endpoint
    const problem = known === undefined || isStored ? undefined : await this.#checkEndpoint?.(voter)
    if (problem === undefined) return undefined
    const message = `Node ${voter.id} does not respond at ${voter.endpoint} (${problem}): check its controller listener in advertised.listeners`
    // Kafka answers REQUEST_TIMED_OUT too.
    return { ok: true, index: 0, response: { ok: false, reason: 'timeout', message } }
  }

  /** Refuses a removal unless a majority of the remaining voters responds. Nothing could be committed otherwise. */
  #removalRefusal(id: BrokerId): ChangeVotersResult | undefined {
    const left = this.#raft.describe()?.voters.filter((voter) => (voter.id as number) !== id) ?? []
    const heard = left.filter(({ lastContactMs }) => lastContactMs !== null && lastContactMs <= maxSilenceMs)
    if (heard.length * 2 > left.length || left.length === 0) return undefined
    const message = `Only ${heard.length} of the ${left.length} remaining voters are reachable, which is not a majority`
    return { ok: false, reason: 'too-few-heard', message }
  }

  #describe(): ControllerResponse<QuorumFacts> {
    const quorum = this.#raft.describe()
    if (quorum === undefined) return notLeader
    const { leaderId, term, commitIndex, voters, observers } = quorum
    // A member that has confirmed no entry in this term may have any number of them.
    const endOffsetOf = (lastIndex: number) => (lastIndex === 0 ? -1 : lastIndex + 1)
    const memberOf = (member: MemberState): QuorumMember => ({
      id: member.id as number as BrokerId,
      directoryId: member.directoryId,
      endpoint: member.endpoint ?? null,
      logEndOffset: endOffsetOf(member.id === leaderId ? quorum.lastIndex : member.matchIndex),
      lastContactMs: member.lastContactMs,
      lastCaughtUpMs: member.lastCaughtUpMs,
    })
    return {
      ok: true,
      index: 0, // the response does not depend on any metadata entry
      response: {
        leaderId: leaderId as number as BrokerId,
        term,
        highWatermark: commitIndex + 1,
        voters: voters.map(memberOf),
        observers: observers.map(memberOf),
      },
    }
  }
}

function responseOf(result: MembershipResult): ControllerResponse<ChangeVotersResult> {
  if (result.ok) return { ok: true, index: result.index, response: { ok: true } }
  const { reason } = result
  switch (reason) {
    case 'not-leader':
      return notLeader
    case 'leadership-lost':
    case 'stopped':
      return mayHaveHappened
    default:
      return { ok: true, index: 0, response: { ok: false, reason, message: messages[reason] } }
  }
}

const messages: Readonly<Record<Extract<ChangeVotersResult, { ok: false }>['reason'], string>> = {
  busy: 'Another voter change is in progress',
  timeout: 'Timed out before the voter caught up or the change was committed',
  'duplicate-voter': 'A voter with this id already exists: remove it first',
  'voter-not-found': 'There is no voter with this id and directory id',
  'last-voter': 'The last voter cannot be removed',
  'too-few-heard': 'The remaining voters that are reachable are not a majority',
  'too-many': 'The quorum already has the maximum number of voters',
  'no-transport': 'This node was started as a single node, and cannot connect to other voters',
}
