import type { Interceptor, Reply, RequestContext, ServedApi } from '../broker/api/index.ts'
import { type Fields, servedApis, splitRequest, type TopicNames } from '../broker/api/index.ts'
import { nearestOf } from '../foundation/base/index.ts'
import { ConfigError } from '../foundation/config/index.ts'
import type { ConnectionFacts } from '../foundation/network/index.ts'
import { type ApiMessage, type apis, ErrorCode, type MessageInput } from '../foundation/protocol/index.ts'
import { knownOptions } from './helpers/arguments.ts'
import { contextWithErrors, type InjectedError, injectedError, respondWithErrors } from './injected-errors.ts'

/** The name of an API that the broker serves, as Kafka's documentation has it. */
export type FaultyApi = Exclude<keyof typeof apis, 'SaslHandshake' | 'SaslAuthenticate'>
/** The name of one of Kafka's error codes. */
export type InjectableError = Exclude<keyof typeof ErrorCode, 'NONE'>

/** Selects the requests that a fault applies to. All given fields must match; `{}` matches every request. */
export interface FaultMatch {
  readonly api?: FaultyApi
  /** Requests that name this topic. One that asks for all topics names none. */
  readonly topic?: string
  /** Requests that name this group. */
  readonly group?: string
  /** Requests with this client id. */
  readonly clientId?: string
  /** Number of requests to affect, 1 or more. Defaults to 1 for `failNext`, and to no limit for the others. */
  readonly times?: number
}

const matchNames: ReadonlySet<string> = new Set(['api', 'topic', 'group', 'clientId', 'times'])

function suggestion(name: string | undefined, candidates: Iterable<string>): string {
  const nearest = name === undefined ? undefined : nearestOf(name, candidates)
  return nearest === undefined ? '' : `; did you mean ${nearest}?`
}

/** Handle to an injected fault. */
export interface Fault {
  /** Number of requests affected so far. */
  readonly hits: number
  /** Removes the fault and releases the requests that it delays. Safe to call again. */
  remove(): void
}

/** Fault injection for a broker. Faults apply in the order in which they were added. */
export interface Faults {
  /**
   * Answers with an error instead of doing what was asked: for the topic or group that is named, while the rest of the
   * request is carried out. A Produce with acks=0, which has no response, closes its connection.
   */
  failNext(match: FaultMatch & { readonly error: InjectableError }): Fault
  /** Waits before a request is handled. Later requests of its connection wait behind it. */
  delay(match: FaultMatch, ms: number): Fault
  /** Closes the connection before handling the request. With `when: 'after'`, only the response is lost. */
  disconnect(match: FaultMatch, options?: { readonly when?: 'before' | 'after' }): Fault
  /** Removes all faults. */
  clear(): void
}

type Effect =
  | { readonly kind: 'fail'; readonly errorCode: ErrorCode }
  | { readonly kind: 'delay'; readonly delayMs: number }
  | { readonly kind: 'disconnect'; readonly when: 'before' | 'after' }

interface Rule extends Fault {
  readonly match: FaultMatch
  readonly effect: Effect
  hits: number
  /** Ends the waits of requests that it delays. */
  readonly releases: Set<() => void>
}

/** The faults to apply to one request. */
interface Plan {
  readonly delays: readonly Rule[]
  readonly disconnect: 'before' | 'after' | undefined
  readonly errors: readonly InjectedError[]
  /** The part of the request that is still handled, if any. */
  readonly rest: Fields | undefined
}

type Handled = Reply<MessageInput<ApiMessage>>

const closed: Handled = { close: 'Closed by an injected fault' }

/** Injects faults between a request's decoding and its handler. Without faults it costs one check per request. */
export class FaultInjector implements Faults, Interceptor {
  /** While false, the dispatcher skips the injector. */
  isActive = false
  /** Logins are handled before faults apply. */
  readonly #apiNames = new Set(servedApis.map(({ api }) => api.name).filter((name) => !name.startsWith('Sasl')))
  readonly #rules = new Set<Rule>()
  /** The rules that are delaying a request. One that has had all its hits is no longer in `#rules`. */
  readonly #holding = new Set<Rule>()
  /** The last pending delay of each connection. Later requests wait for it, to keep their order. */
  readonly #lastDelay = new Map<ConnectionFacts, Promise<unknown>>()

  failNext({ error, ...match }: FaultMatch & { readonly error: InjectableError }): Fault {
    const errorCode = (ErrorCode as Readonly<Record<string, ErrorCode | undefined>>)[error]
    if (errorCode === undefined || errorCode === ErrorCode.NONE)
      throw unusable(`error: ${error} is not a Kafka error${suggestion(error, Object.keys(ErrorCode))}`)
    return this.#add({ times: 1, ...match }, { kind: 'fail', errorCode })
  }

  delay(match: FaultMatch, ms: number): Fault {
    if (!(Number.isFinite(ms) && ms >= 0)) throw unusable(`delay: ${ms} ms: expected 0 or more`)
    return this.#add(match, { kind: 'delay', delayMs: ms })
  }

  disconnect(match: FaultMatch, options?: { readonly when?: 'before' | 'after' }): Fault {
    const { when = 'before' } = knownOptions('faults.disconnect', options)
    if (when !== 'before' && when !== 'after') throw unusable(`when: ${when}: expected before or after`)
    return this.#add(match, { kind: 'disconnect', when })
  }

  clear(): void {
    for (const rule of [...this.#rules, ...this.#holding]) rule.remove()
  }

  /** Handles a request with the matching faults applied. Begins requests of one connection in their order. */
  intercept(served: ServedApi, request: object, context: RequestContext): Handled | Promise<Handled> {
    // An open console must not use up a fault that is meant for the code under test.
    if (context.connection.isInProcess) return served.handle(request as Fields, context)
    const plan = this.#plan(served, request as Fields, context)
    const { connection } = context
    const before = this.#lastDelay.get(connection)
    const run = () => carryOut(plan, served, request, context, topicNamesOf(context))
    if (plan.delays.length === 0 && before === undefined) return run()
    const due = Promise.all([before, ...plan.delays.map((rule) => this.#wait(rule, context))])
    this.#lastDelay.set(connection, due)
    return due.then(() => {
      if (this.#lastDelay.get(connection) === due) this.#lastDelay.delete(connection)
      this.#noteActivity()
      return run()
    })
  }

  #add(match: FaultMatch, effect: Effect): Fault {
    const { api, times = Number.POSITIVE_INFINITY } = match
    // An ignored misspelled field would make the fault match every request.
    const other = Object.keys(match).find((name) => !matchNames.has(name))
    if (other !== undefined)
      throw unusable(`${other} is not a field of a fault's match: expected ${[...matchNames].join(', ')}`)
    if (api !== undefined && !this.#apiNames.has(api)) {
      throw unusable(`api: ${api} is not supported${suggestion(api, this.#apiNames)}`)
    }
    if (times !== Number.POSITIVE_INFINITY && !(Number.isSafeInteger(times) && times >= 1)) {
      throw unusable(`times: ${times}: expected 1 or more`)
    }
    const releases = new Set<() => void>()
    const rule: Rule = {
      match: { ...match, times },
      effect,
      hits: 0,
      releases,
      remove: () => {
        this.#rules.delete(rule)
        for (const release of [...releases]) release()
        this.#noteActivity()
      },
    }
    this.#rules.add(rule)
    this.#noteActivity()
    return rule
  }

  /** Collects the matching rules, and counts a hit on each. */
  #plan(served: ServedApi, request: Fields, context: RequestContext): Plan {
    const delays: Rule[] = []
    const errors: InjectedError[] = []
    let rest: Fields | undefined = request
    for (const rule of [...this.#rules]) {
      const { match, effect } = rule
      if (match.api !== undefined && match.api !== served.api.name) continue
      if (match.clientId !== undefined && match.clientId !== context.clientId) continue
      // An error applies to the part that earlier errors left. Other effects apply to the whole request.
      const subject: Fields | undefined = effect.kind === 'fail' ? rest : request
      const split = subject === undefined ? undefined : this.#split(served, subject, match, context)
      if (split === undefined) continue
      this.#count(rule)
      if (effect.kind === 'delay') {
        delays.push(rule)
      } else if (effect.kind === 'disconnect') {
        return { delays, disconnect: effect.when, errors, rest }
      } else {
        const injected = injectedError(served.api.name, split, effect.errorCode, match.topic, context.apiVersion)
        errors.push(injected.error)
        rest = injected.rest
      }
    }
    return { delays, disconnect: undefined, errors, rest }
  }

  /** A fetch in a session matches all topics of the session, even those that the request omits. */
  #split(served: ServedApi, subject: Fields, match: FaultMatch, context: RequestContext) {
    const { name } = served.api
    const split = splitRequest(served, subject, match, topicNamesOf(context))
    if (split === undefined && name === 'ShareFetch') return splitOfShareSession(subject, match, context)
    if (split !== undefined || name !== 'Fetch' || match.topic === undefined || match.group !== undefined) return split
    for (const { topic } of context.services.fetchSessions.partitionsOf(subject.sessionId as number)) {
      if (topic === match.topic) return { part: subject, rest: undefined }
    }
    return undefined
  }

  #count(rule: Rule): void {
    rule.hits++
    if (rule.hits < rule.match.times!) return
    // Not `remove`: a request that it delays goes on waiting.
    this.#rules.delete(rule)
    this.#noteActivity()
  }

  /** Until the delay is over, its rule is removed, or nobody waits for the response any more. */
  #wait(rule: Rule, { connection: { signal }, services }: RequestContext): Promise<void> {
    const { effect, releases } = rule
    return new Promise((resolve) => {
      const end = () => {
        timer.cancel()
        releases.delete(end)
        if (releases.size === 0) this.#holding.delete(rule)
        signal.removeEventListener('abort', end)
        resolve()
      }
      const timer = services.platform.timers.set(effect.kind === 'delay' ? effect.delayMs : 0, end)
      releases.add(end)
      this.#holding.add(rule)
      signal.addEventListener('abort', end)
      if (signal.aborted) end()
    })
  }

  #noteActivity(): void {
    this.isActive = this.#rules.size > 0 || this.#lastDelay.size > 0
  }
}

function splitOfShareSession(request: Fields, { topic, group }: FaultMatch, context: RequestContext) {
  if (topic === undefined || (group !== undefined && group !== request.groupId)) return undefined
  const topicIds = context.services.share.topicsInSession(String(request.groupId), String(request.memberId))
  return topicIds.map(topicNamesOf(context)).includes(topic) ? { part: request, rest: undefined } : undefined
}

function topicNamesOf({ services }: RequestContext): TopicNames {
  return (topicId) => services.coordination.image.topics.byId(topicId)?.name
}

function carryOut(
  { disconnect, errors, rest }: Plan,
  served: ServedApi,
  request: object,
  context: RequestContext,
  topicName: TopicNames,
): Handled | Promise<Handled> {
  if (disconnect === 'before') return closed
  const complete = (reply: Handled | undefined): Handled => {
    if (disconnect === undefined && errors.length === 0) return reply!
    const hasNoResponse = served.api.name === 'Produce' && (request as Fields).acks === 0
    if (disconnect === 'after' || hasNoResponse) {
      if (reply !== undefined && typeof reply === 'object' && 'release' in reply) reply.release?.()
      return closed
    }
    return respondWithErrors(reply, errors, served, context, topicName)
  }
  if (rest === undefined) return complete(undefined)
  const reply = served.handle(rest as never, contextWithErrors(context, errors))
  return reply instanceof Promise ? reply.then(complete) : complete(reply)
}

function unusable(message: string): ConfigError {
  return new ConfigError([{ key: undefined, message }])
}
