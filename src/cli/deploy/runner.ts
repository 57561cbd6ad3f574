/** Executes the steps of a plan in their order, and stops at the first that fails. */
import { setTimeout as sleep } from 'node:timers/promises'
import { messageOf, unreachable } from '../../foundation/base/index.ts'
import type { DoctorFinding } from '../doctor/finding.ts'
import type { Change } from './agent/change-node.ts'
import { DeployError } from './host-calls.ts'
import { programOf, type Variables } from './host-script.ts'
import { HostError, type Hosts } from './hosts.ts'
import type { ClusterView, NodeChange, Step, WantedMachine } from './model.ts'
import { healthAddressOf, settingsOf } from './node-settings.ts'
import { notDrainedText } from './plan.ts'
import { fileVariables, viewCluster } from './probe.ts'
import { stepLines } from './step-lines.ts'

export interface Run {
  readonly hosts: Hosts
  /** The hosts on which the admin's commands may run. */
  readonly members: readonly string[]
  /** A restarted node must lead a write and a read. */
  readonly probes: boolean
  /** The longest wait for one node. */
  readonly waitSeconds: number
}

const retryMs = 1000
/** The limit for a command that all nodes are ready for. */
const commandMs = 60_000

/** Throws `DeployError`. */
export async function runSteps(steps: readonly Step[], run: Run): Promise<void> {
  for (let index = 0; index < steps.length;) {
    // These steps stop no node, so all hosts do them at once.
    const { kind } = steps[index]!
    const rest = steps.slice(index)
    const count =
      kind === 'certificates' || kind === 'stage' ? [...rest, undefined].findIndex((each) => each?.kind !== kind) : 1
    run.hosts.checkLocks()
    await all(rest.slice(0, count).map((step) => runStep(step, run)))
    index += count
  }
}

async function runStep(step: Step, run: Run): Promise<unknown> {
  const { hosts } = run
  for (const line of stepLines(step)) if (!line.startsWith(' ')) hosts.say(line)
  switch (step.kind) {
    case 'certificates':
      return await hosts.call(step.machine.host, ['install_certificates'], fileVariables(step.machine))
    case 'trust':
      return await all(
        step.machines.map(({ host, authorities }) => hosts.call(host, ['install_authorities'], { authorities })),
      )
    case 'stage':
      await hosts.call(step.machine.host, ['stage'], { release: step.release.name })
      return hosts.programs.set(step.machine.host, programOf(step.release))
    case 'start':
      return await all(step.changes.map((change) => changeNode('start', change, run)))
    case 'restart-unready':
    case 'restart':
      return await changeNode(step.kind, step.change, run)
    case 'write':
      return await hosts.call(step.change.machine.host, ['update_files'], variablesOf(step.change))
    case 'await':
      return await all(
        step.machines.map(({ host, settings }) => {
          const address = healthAddressOf(settingsOf(settings))
          return hosts.ask(host, 'await', { goal: step.state, address, limitMs: run.waitSeconds * 1000 })
        }),
      )
    case 'password':
      return await onAnyMember(run, (host) => hosts.ask(host, 'setPassword', step.login))
    case 'delete-user':
      return await onAnyMember(run, (host) => hosts.ask(host, 'deleteUser', step.name))
    case 'users':
      return await all(step.machines.map(({ host, users }) => hosts.call(host, ['update_users'], { users })))
    case 'vote':
      return await giveVote(step.machine.nodeId, step.endpoint, run)
    case 'remove':
      return await removeNode(step, run)
    case 'verify':
      await all(step.machines.map((machine) => checkLogin(machine, run)))
      return await onAnyMember(run, (host) => checkService(host, run))
    default:
      return unreachable(step)
  }
}

function changeNode(mode: Change['mode'], change: NodeChange, { hosts, probes, waitSeconds }: Run): Promise<void> {
  const { machine, mustJoin, referenceNodeId, formerSettings } = change
  const [former, next] = [healthAddressOf(settingsOf(formerSettings)), healthAddressOf(settingsOf(machine.settings))]
  const question = {
    mode,
    mustJoin,
    referenceNodeId,
    nodeId: machine.nodeId,
    former,
    next,
    probes,
    waitMs: waitSeconds * 1000,
  }
  return hosts.ask(machine.host, 'change', question, variablesOf(change))
}

function variablesOf({ machine: { settings, users }, unit, directories }: NodeChange): Variables {
  return { settings, users, unit, directories: directories.join('\n') }
}

/** The vote may be there already: after a rescue it returns by itself, and a lost response may hide a success. */
function giveVote(nodeId: number, endpoint: string, run: Run): Promise<void> {
  return onAnyMember(run, async (host) => {
    if ((await viewOn(host, run)).voterIds.includes(nodeId)) return
    const command = ['as_admin', 'quorum', 'add-voter', `${nodeId}`, '--replace', '--endpoint', endpoint]
    await run.hosts.call(host, command)
  })
}

async function removeNode({ machine, stops }: Extract<Step, { kind: 'remove' }>, run: Run): Promise<void> {
  const { nodeId } = machine
  // A topic may have been created since the plan was made.
  const broker = (await onAnyMember(run, (host) => viewOn(host, run))).brokers.find(({ id }) => id === nodeId)
  if (broker === undefined) return
  if (broker.replicas > 0) throw new DeployError(`${machine.host}: ${notDrainedText(nodeId, broker.replicas)}`)
  if (stops) await run.hosts.call(machine.host, ['retire'])
  const command = ['as_admin', 'brokers', 'remove', `${nodeId}`, '--execute', '--wait', '20']
  await onAnyMember(run, (host) => run.hosts.call(host, command))
}

async function viewOn(host: string, { hosts }: Run): Promise<ClusterView> {
  const view = await viewCluster(hosts, host)
  if (view.controllerId !== null) return view
  throw new HostError(host, 'The cluster has no controller')
}

async function checkLogin({ host, nodeId }: WantedMachine, run: Run): Promise<void> {
  const others = run.members.filter((each) => each !== host)
  await onAnyMember({ ...run, members: others.length === 0 ? [host] : others }, (from) =>
    run.hosts.call(from, ['ask_node', `${nodeId}`]),
  ).catch((error: unknown) => {
    throw error instanceof HostError
      ? new DeployError(`${host}: The node runs, but does not serve the admin. On ${error.message}`)
      : error
  })
}

/** The doctor's other failures are shown, but may be older than this deploy, and don't fail it. */
async function checkService(host: string, { hosts }: Run): Promise<void> {
  const result = await hosts.call(host, ['check_service'])
  if (result('findings') === '') await hosts.call(host, ['as_admin', 'cluster']) // for its message
  const findings: readonly DoctorFinding[] = JSON.parse(result('findings') || '[]')
  const failures = findings.filter(({ status }) => status === 'fail').map(({ message }) => message)
  if (!findings.some(({ check, status }) => check === 'write' && status === 'ok'))
    throw new HostError(host, ['The nodes run, but a record could not be written and read:', ...failures].join('\n'))
  for (const failure of failures) hosts.say(`${host}: warning of the doctor: ${failure}`)
}

/** Tries the hosts in turn. Behind a NAT, a host may not reach its own node by name. */
async function onAnyMember<T>({ members, waitSeconds }: Run, work: (host: string) => Promise<T>): Promise<T> {
  const endMs = performance.now() + Math.min(commandMs, waitSeconds * 1000)
  for (let attempt = 0; ; attempt++) {
    try {
      return await work(members[attempt % members.length]!)
    } catch (error) {
      if (!(error instanceof HostError) || (performance.now() > endMs && attempt + 1 >= members.length)) throw error
      await sleep(retryMs)
    }
  }
}

/** Waits for all work, so that nothing is left running, and reports every failure. */
async function all(work: readonly Promise<unknown>[]): Promise<void> {
  const errors = (await Promise.allSettled(work)).flatMap((each) => (each.status === 'rejected' ? [each.reason] : []))
  const bug = errors.find((error) => !(error instanceof DeployError))
  if (errors.length > 0) throw bug ?? new DeployError(errors.map(messageOf).join('\n'))
}
