import { dashed, RepeatedLines } from '../base/index.ts'
import type { Clock } from '../platform/index.ts'
import type { Counter, Logger, Metrics } from '../telemetry/index.ts'
import type { Operation, Requester, ResourceType, Verdict } from './acls.ts'

interface Denial {
  readonly requester: Requester
  readonly operation: Operation
  readonly type: ResourceType
  readonly name: string
  readonly verdict: Verdict
}

const maxNameLength = 250

/** Logs each distinct refusal once a period. Refused clients retry for ever, and must not fill the disk. */
export class DenialLog {
  readonly #log: Logger
  readonly #lines: RepeatedLines
  readonly #denied: Counter
  /** Refusals without a line since the last line. */
  #omitted = 0

  constructor(log: Logger, clock: Clock, metrics: Metrics) {
    this.#log = log
    this.#lines = new RepeatedLines(clock, { windowMs: 10_000, maxLines: 200 })
    this.#denied = metrics.counter('authorization-denied-total')
  }

  add(denial: Denial): void {
    this.#denied.value++
    const { principal, host } = denial.requester
    const name = denial.name.slice(0, maxNameLength)
    const key = `${host} ${denial.operation} ${denial.type} ${principal} ${name}`
    if (!this.#lines.admits(key)) {
      this.#omitted++
      return
    }
    const omitted = this.#omitted === 0 ? {} : { omitted: this.#omitted }
    this.#omitted = 0
    this.#log.warn({ principal, host, ...explain({ ...denial, name }), ...omitted }, 'access denied')
  }
}

function explain({ requester, operation, type, name, verdict }: Denial): { reason: string; advice: string } {
  const user = requester.principal.replace(/^User:/, '')
  const resource = type === 'cluster' ? 'cluster' : `${dashed(type)} ${quoted(name)}`
  const reason = `${resource}: user ${quoted(user)} may not ${dashed(operation)}`
  if (verdict === 'denied')
    return { reason: `${reason}, because an ACL denies it`, advice: `rookery acls list --${resource}` }
  if (operation === 'clusterAction')
    return { reason, advice: 'if this client is a broker, add its principal to super.users' }
  return { reason, advice: `rookery acls add --user ${quoted(user)} --${resource} --allow ${dashed(operation)}` }
}

/** Clients choose the names, and an operator may paste the advice into a shell. A `*` would widen the ACL. */
function quoted(name: string): string {
  return /^[\w.@=,:-]+$/.test(name) ? name : `'${name.replace(/['*\\\p{Cc}]/gu, '?')}'`
}
