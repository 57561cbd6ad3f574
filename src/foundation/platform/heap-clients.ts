import type { Clock } from './ports.ts'

/** The sender of a request that adds state. */
export interface HeapClient {
  readonly principal: string
  readonly address: string
  readonly clientId: string | null
}

const maxClientIdLength = 80

export function hostNameOf({ principal, address }: HeapClient): string {
  return `${principal} at ${address}`
}

/**
 * Default client ids contain a counter or the group id, so a flood has a new one each time. Words with a digit are
 * therefore left out, and so are the parts of a UUID that happen to have none.
 */
export function clientNameOf(client: HeapClient): string {
  const stem = (client.clientId ?? '')
    .slice(0, maxClientIdLength)
    .replace(/[a-z\d]+/gi, (word) => (/\d|^[a-f]{4,}$/i.test(word) ? '*' : word))
    .replace(/\*(?:.\*)+/g, '*')
    .replace(/[^ -~]/g, '?')
  return `${hostNameOf(client)} with client id ${stem === '' ? '(none)' : stem}`
}

/**
 * Sums of bytes by name that halve in each period. With `maxNames` names, a new one replaces the smallest, so a name
 * with a large sum is never lost.
 */
export class FadingSums {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #periodMs: number
  readonly #maxNames: number
  readonly #sums = new Map<string, number>()
  #fadedMs: number

  constructor(clock: Pick<Clock, 'monotonic'>, periodMs: number, maxNames: number) {
    this.#clock = clock
    this.#periodMs = periodMs
    this.#maxNames = maxNames
    this.#fadedMs = clock.monotonic()
  }

  get(name: string): number {
    this.#fade()
    return this.#sums.get(name) ?? 0
  }

  add(name: string, bytes: number): void {
    const sum = this.get(name) + bytes
    if (this.#sums.size === this.#maxNames && !this.#sums.has(name)) this.#sums.delete(this.#extreme(-1)![0])
    this.#sums.set(name, sum)
  }

  largest(): readonly [name: string, bytes: number] | undefined {
    this.#fade()
    return this.#extreme(1)
  }

  clear(): void {
    if (this.#sums.size > 0) this.#sums.clear()
  }

  #extreme(sign: 1 | -1): [string, number] | undefined {
    let found: [string, number] | undefined
    for (const entry of this.#sums) if (found === undefined || sign * entry[1] > sign * found[1]) found = entry
    return found
  }

  #fade(): void {
    const periods = Math.floor((this.#clock.monotonic() - this.#fadedMs) / this.#periodMs)
    if (periods === 0) return
    this.#fadedMs += periods * this.#periodMs
    for (const [name, sum] of this.#sums) {
      const faded = Math.floor(sum / 2 ** periods)
      if (faded === 0) this.#sums.delete(name)
      else this.#sums.set(name, faded)
    }
  }
}
