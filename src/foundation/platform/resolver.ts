import type { LookUp, NameResolver, Time } from './ports.ts'
import { within } from './waiting.ts'

interface Name {
  /** The last look-up that succeeded. */
  good: LookUp | undefined
  isSlow: boolean
  pending: Promise<LookUp> | undefined
}

/** The longest wait for a look-up if an earlier address is known. Every time limit for reaching a node is longer. */
const lookupWaitMs = 200
const maxNames = 1024

/**
 * Looks up the names of other nodes, so that a slow or dead name server does not keep nodes apart.
 *
 * - Every connection asks the name server, so a new address is used as soon as the server has it.
 * - A name has one look-up at a time. It outlives the attempt that began it, and a later attempt gets its result.
 * - While look-ups are slow or get no response, the last good addresses are used.
 * - A failed look-up never discards them. With `myhostname` in nsswitch.conf, a timeout arrives as "no such name" too.
 */
export class Resolver implements NameResolver {
  readonly #time: Time
  readonly #ask: (host: string) => Promise<Omit<LookUp, 'durationMs'>>
  readonly #names = new Map<string, Name>()

  /** `ask` never rejects. */
  constructor(time: Time, ask: (host: string) => Promise<Omit<LookUp, 'durationMs'>>) {
    this.#time = time
    this.#ask = ask
  }

  async resolve(host: string): Promise<LookUp> {
    const name = this.#nameOf(host)
    const pending = this.lookUp(host)
    if (name.good === undefined) return await pending
    if (!name.isSlow && (await within(this.#time.timers, lookupWaitMs, pending)) === 'overdue') name.isSlow = true
    return name.good ?? (await pending)
  }

  lookUp(host: string): Promise<LookUp> {
    const name = this.#nameOf(host)
    name.pending ??= this.#refresh(host, name)
    return name.pending
  }

  /** Takes addresses that the caller has just looked up itself. */
  remember(host: string, addresses: readonly string[]): void {
    Object.assign(this.#nameOf(host), { good: { addresses, durationMs: 0 }, isSlow: false })
  }

  async #refresh(host: string, name: Name): Promise<LookUp> {
    const { clock } = this.#time
    const startMs = clock.monotonic()
    const result = { ...(await this.#ask(host)), durationMs: clock.monotonic() - startMs }
    name.pending = undefined
    name.isSlow = result.durationMs > lookupWaitMs
    if (result.addresses.length > 0) name.good = result
    return result
  }

  #nameOf(host: string): Name {
    const name = this.#names.get(host) ?? { good: undefined, isSlow: false, pending: undefined }
    this.#names.delete(host)
    this.#names.set(host, name)
    if (this.#names.size > maxNames) this.#names.delete(this.#names.keys().next().value!)
    return name
  }
}
