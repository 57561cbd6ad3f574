import { dashed, nameText, noSafeCommand, RepeatedLines, suggested } from '../../foundation/base/index.ts'
import type { Clock } from '../../foundation/platform/index.ts'
import { grantCommand } from '../../foundation/protocol/index.ts'
import type { Counter, Logger, Metrics } from '../../foundation/telemetry/index.ts'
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
    this.#log.warn({ principal, host, ...explain(denial), ...omitted }, 'access denied')
  }
}

function explain({ requester, operation, type, name, verdict }: Denial): { reason: string; advice: string } {
  const user = requester.principal.replace(/^User:/, '')
  const resource = type === 'cluster' ? 'cluster' : `${dashed(type)} ${nameText(name.slice(0, maxNameLength))}`
  const because = verdict === 'denied' ? ', because an ACL denies it' : ''
  const reason = `${resource}: user ${nameText(user)} may not ${dashed(operation)}${because}`
  // The start of a name is another resource's name.
  if (name.length > maxNameLength) return { reason, advice: noSafeCommand }
  if (verdict === 'denied') {
    const advice =
      type === 'cluster' ? 'rookery acls list --cluster' : suggested`rookery acls list --${dashed(type)} ${name}`
    return { reason, advice }
  }
  if (operation === 'clusterAction')
    return { reason, advice: 'if this client is a broker, add its principal to super.users' }
  return { reason, advice: grantCommand(user, type, name, [operation]) }
}
