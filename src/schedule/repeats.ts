import { Cron } from 'croner'
import { messageOf, type ParsedTime, scheduleHeaders } from '../base/index.ts'
import { shortened } from '../config/index.ts'

interface Known {
  readonly cron: Cron
  /** The last result. It holds for every time from `afterMs` up to `nextMs`, exclusive. */
  afterMs: number
  nextMs: number
}

const maxKnown = 1000
const maxExpressionLength = 256

/** Evaluates cron expressions. An evaluation in a time zone takes 0.2 ms, and many records share an expression. */
export class Repeats {
  /** By zone and expression. */
  readonly #known = new Map<string, Known>()

  /** The first occurrence after `afterMs`; Infinity if there is none. An error names the header and its value. */
  next(expression: string, zone: string | undefined, afterMs: number): ParsedTime {
    const key = `${zone?.length} ${zone} ${expression}`
    let known = this.#known.get(key)
    if (known === undefined) {
      const cron = cronOf(expression, zone)
      if (typeof cron === 'string') return { ok: false, error: cron }
      if (this.#known.size === maxKnown) this.#known.clear()
      known = { cron, afterMs: 0, nextMs: 0 }
      this.#known.set(key, known)
    }
    if (afterMs < known.afterMs || afterMs >= known.nextMs) {
      try {
        known.nextMs = known.cron.nextRun(new Date(afterMs))?.getTime() ?? Number.POSITIVE_INFINITY
      } catch (error) {
        return { ok: false, error: expressionError(expression, messageOf(error)) }
      }
      known.afterMs = afterMs
    }
    return { ok: true, ms: known.nextMs }
  }
}

/** Returns the error for a bad zone or expression. Without a callback, a `Cron` starts no timer. */
function cronOf(expression: string, zone: string | undefined): Cron | string {
  if (zone !== undefined && !isTimeZone(zone)) {
    return `${scheduleHeaders.zone}=${shortened(zone)}: expected an IANA time zone such as Europe/Berlin or UTC`
  }
  // The library would take text with a colon for the time of a single run.
  if (expression.includes(':') || expression.length > maxExpressionLength) return expressionError(expression)
  try {
    return new Cron(expression.trim(), zone === undefined ? { utcOffset: 0 } : { timezone: zone })
  } catch (error) {
    return expressionError(expression, messageOf(error))
  }
}

function isTimeZone(timeZone: string): boolean {
  try {
    new Intl.DateTimeFormat('en', { timeZone })
    return true
  } catch {
    return false
  }
}

function expressionError(expression: string, cause?: string): string {
  const detail = cause === undefined ? '' : ` (${cause.replace(/^Cron\w+: |\.$/g, '')})`
  const expected = 'expected a cron expression such as "0 9 * * MON-FRI"'
  return `${scheduleHeaders.repeat}=${shortened(expression)}: ${expected}${detail}`
}
