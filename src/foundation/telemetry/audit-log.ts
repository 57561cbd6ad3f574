import type { Logger } from './logger.ts'

/** The sender of a request. */
export interface Actor {
  /** The name of the user. */
  readonly by: string
  readonly address: string
  /** Chosen by the client, and not trusted. */
  readonly clientId: string | null
}

export interface Change {
  /** The kind and the name: `topic orders`. */
  readonly resource: string
  /** The new state, as plain data without secrets. Left out for a deletion. */
  readonly value?: unknown
  /** `unknown` if the request failed in a way that leaves open whether the change was made. */
  readonly outcome?: 'unknown'
}

export const consoleClientId = 'rookery-console'

/** The client id of the console while it acts for a user who has logged in. */
export function consoleClientIdFor(user: string | undefined): string {
  return user === undefined ? consoleClientId : `${consoleClientId}:${user}`
}

/** Undefined for other clients than the console. */
export function consoleUserOf(clientId: string | null): string | undefined {
  if (clientId === consoleClientId) return 'console'
  return clientId?.startsWith(`${consoleClientId}:`) ? clientId.slice(consoleClientId.length + 1) : undefined
}

/** The controller takes no more changes in one request. */
const maxLinesPerRequest = 10_000
const maxTextLength = 300
/** Fields and elements of one value, at all depths together. */
export const maxAuditEntries = 200

/** Says who changed what: one line for each changed resource, in the logger `audit`. */
export class AuditLog {
  readonly #logger: Logger

  constructor(logger: Logger) {
    this.#logger = logger.child({ part: 'audit' })
  }

  /** Logs the changes of one request. A last line counts those beyond the limit. */
  write({ by, address, clientId }: Actor, message: string, changes: readonly Change[]): void {
    const actor = { by: clipped(by), address, clientId: clientId && clipped(clientId) }
    for (const change of changes.slice(0, maxLinesPerRequest)) {
      const value = change.value === undefined ? {} : { value: bounded(change.value, { left: maxAuditEntries }) }
      this.#logger.info({ ...actor, ...change, resource: clipped(change.resource), ...value }, message)
    }
    const omitted = changes.length - maxLinesPerRequest
    if (omitted > 0) this.#logger.info({ ...actor, omitted }, message)
  }
}

function clipped(text: string): string {
  return text.length <= maxTextLength ? text : `${text.slice(0, maxTextLength)}...`
}

/** A copy with short texts. A list or object that exceeds the budget ends with the number of entries left out. */
function bounded(value: unknown, budget: { left: number }): unknown {
  if (typeof value === 'string') return clipped(value)
  if (typeof value !== 'object' || value === null) return value
  const entries = Object.entries(value)
  const kept: [string, unknown][] = []
  for (const [key, each] of entries) {
    if (budget.left-- <= 0) break
    kept.push([clipped(key), bounded(each, budget)])
  }
  if (kept.length < entries.length) kept.push(['...', `${entries.length - kept.length} more`])
  return Array.isArray(value) ? kept.map(([, each]) => each) : Object.fromEntries(kept)
}
