import type { X509Certificate } from 'node:crypto'
import { resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { messageOf } from '../../foundation/base/index.ts'
import {
  authorityOf,
  type Files,
  maxStoreBytes,
  subjectOf,
  type Time,
  type Timer,
  type TlsConfig,
  type TlsIdentity,
  withoutExpiredEnd,
} from '../../foundation/platform/index.ts'
import type { Logger, Metrics } from '../../foundation/telemetry/index.ts'
import { loadTls } from '../rpc/index.ts'
import { withRenewedTexts } from './renewed-texts.ts'

const pollMs = 1000
/** Unusable files are tried again: a certificate may just not be valid yet. */
const retryMs = 30_000
const hourMs = 3_600_000
const dayMs = 24 * hourMs
/** Warnings begin this long before the end, or in the last quarter of a certificate's life if that is shorter. */
const warningPeriodMs = 30 * dayMs

interface CertificateWatchOptions {
  readonly listenerName: string
  readonly listens: boolean
  readonly connects: boolean
  readonly files: Pick<Files, 'readFile'>
  readonly time: Time
  readonly logger: Logger
}

/** Settings, and the content of their files at one moment. Unreadable files are left out. */
interface Snapshot {
  readonly config: TlsConfig
  readonly contents: ReadonlyMap<string, Buffer>
}

/**
 * Keeps one listener's identity in step with its files, and warns before a certificate expires. Unusable files leave
 * the identity as it is, except that a trust store which the settings have replaced admits no more clients.
 *
 * It polls the content. File events and modification times miss swapped links, bind mounts and network file systems.
 */
export class CertificateWatch {
  readonly #options: CertificateWatchOptions
  #config: TlsConfig
  #identity: TlsIdentity
  /** Serves in place of `#identity` while settings with another trust store cannot be loaded. */
  #standIn: TlsIdentity | undefined
  #loaded: Snapshot
  #lastSeen: Snapshot
  #failed: { readonly snapshot: Snapshot; readonly atMs: number; readonly reason: string } | undefined
  /** Monotonic time of the last expiry warning about each certificate. */
  readonly #warnedMs = new WeakMap<X509Certificate, number>()
  /** The last certificate for which a successor was looked for. */
  #lastExpired: X509Certificate | undefined
  #lastCheck: Promise<void> = Promise.resolve()
  #timer: Timer | undefined
  #isStopped = false

  /** Throws `ConfigError`. */
  static async start(config: TlsConfig, options: CertificateWatchOptions): Promise<CertificateWatch> {
    const snapshot = await snapshotOf(config, options)
    return new CertificateWatch(options, snapshot, await load(snapshot, options))
  }

  private constructor(options: CertificateWatchOptions, snapshot: Snapshot, identity: TlsIdentity) {
    this.#options = options
    this.#config = snapshot.config
    this.#identity = identity
    this.#loaded = snapshot
    this.#lastSeen = snapshot
    this.#warnOfTrust()
    this.#warnOfExpiredEnd()
    this.#watch()
  }

  readonly identity = (): TlsIdentity => this.#standIn ?? this.#identity

  /** Throws `ConfigError` if `config` could not be loaded now. Changes nothing. */
  async verify(config: TlsConfig): Promise<void> {
    await load(await snapshotOf(config, this.#options), this.#options)
  }

  /** Follows `config` from now on, and loads its files without waiting for a poll. Never rejects. */
  reload(config: TlsConfig): Promise<void> {
    this.#config = config
    return this.#check(false)
  }

  /** The reason why a start would refuse the present files, if any. The running node goes on with what it has loaded. */
  get startProblem(): { readonly message: string; readonly detail?: string } | undefined {
    const { listenerName, time } = this.#options
    if (this.#failed !== undefined) {
      return {
        message: `The certificate files of listener ${listenerName} cannot be loaded`,
        detail: this.#failed.reason,
      }
    }
    const { trusted } = this.#identity
    const chain = withoutExpiredEnd(this.#identity.chain, trusted, time.clock.now())
    const expired = [...chain, ...authorityOf(chain, trusted)].find(
      (each) => each.validToDate.getTime() <= time.clock.now(),
    )
    if (expired === undefined) return undefined
    const subject = `The ${expired === chain[0] ? '' : 'CA '}certificate of listener ${listenerName}`
    return { message: `${subject} expired at ${expired.validToDate.toISOString()}` }
  }

  /** Adds the earliest end of the certificates in use to `metrics`. */
  report(metrics: Metrics): void {
    metrics.reading(`certificate-expiry-seconds,listener=${this.#options.listenerName}`, () => {
      const { chain, trusted } = this.#identity
      return Math.min(...[...chain, ...authorityOf(chain, trusted)].map((each) => each.validToDate.getTime() / 1000))
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #watch(): void {
    if (this.#isStopped) return
    this.#warnOfExpiry()
    this.#timer = this.#options.time.timers.set(pollMs, () => void this.#check(true).then(() => this.#watch()))
  }

  #check(isPoll: boolean): Promise<void> {
    this.#lastCheck = this.#lastCheck.then(async () => {
      const snapshot = await snapshotOf(this.#config, this.#options)
      // A file that is being written may be valid already, and lack the rest of its certificates.
      const isSettled = isDeepStrictEqual(snapshot, this.#lastSeen)
      this.#lastSeen = snapshot
      if (isDeepStrictEqual(snapshot, this.#loaded)) {
        this.#failed = undefined
        this.#standIn = undefined
        await this.#maybeReplaceExpired()
      } else if ((isSettled || !isPoll) && !this.#isStopped) await this.#take(snapshot, isPoll)
    })
    return this.#lastCheck
  }

  /** The unchanged key store may hold a renewed certificate under another alias. */
  async #maybeReplaceExpired(): Promise<void> {
    const { listenerName: listener, logger, time } = this.#options
    const [own] = this.#identity.chain
    if (own === undefined || own === this.#lastExpired || own.validToDate.getTime() > time.clock.now()) return
    this.#lastExpired = own
    // Without a valid one, `#warnOfExpiry` reports the problem.
    const renewed = await load(this.#loaded, this.#options).catch(() => undefined)
    if (renewed === undefined) return
    this.#identity = renewed
    logger.info({ listener, ...factsOf(renewed.chain[0]!) }, 'certificates reloaded')
  }

  async #take(snapshot: Snapshot, isPoll: boolean): Promise<void> {
    const { listenerName: listener, logger, time } = this.#options
    const failedAtMs = isDeepStrictEqual(snapshot, this.#failed?.snapshot) ? this.#failed?.atMs : undefined
    if (isPoll && failedAtMs !== undefined && time.clock.monotonic() - failedAtMs < retryMs) return
    const formerNames = namesOf(this.#identity)
    try {
      this.#identity = await load(snapshot, this.#options)
    } catch (error) {
      this.#failed = { snapshot, atMs: time.clock.monotonic(), reason: messageOf(error) }
      const fields = { listener, reason: messageOf(error) }
      this.#standIn = await this.#standInFor(snapshot)
      if (failedAtMs !== undefined) return
      if (this.#standIn?.distrustReason !== undefined)
        logger.error(fields, 'trust store not loaded: client certificates are refused')
      else logger.warn(fields, 'certificates not reloaded: the previous ones stay in use')
      return
    }
    this.#standIn = undefined
    this.#loaded = snapshot
    const [own] = this.#identity.chain
    logger.info({ listener, ...(own && factsOf(own)) }, 'certificates reloaded')
    const names = formerNames.filter((name) => !namesOf(this.#identity).includes(name))
    if (names.length > 0) logger.warn({ listener, names }, 'the new certificate lacks names of the previous one')
    this.#warnOfTrust()
    this.#warnOfExpiredEnd()
  }

  /** A start loads the stores of the settings file first. They may trust a CA that a dynamic setting has removed. */
  async #standInFor({ config: { trustStore, clientAuth }, contents }: Snapshot): Promise<TlsIdentity | undefined> {
    const loaded = this.#loaded
    if (clientAuth === 'none' || pathOf(trustStore) === pathOf(loaded.config.trustStore)) return undefined
    // The problem may be in the key store alone.
    const mixed = { config: { ...loaded.config, trustStore }, contents: new Map([...contents, ...loaded.contents]) }
    return await load(mixed, this.#options).catch(() => ({
      ...this.#identity,
      distrustReason: "the listener's trust store cannot be loaded",
    }))
  }

  #warnOfExpiredEnd(): void {
    const { listenerName: listener, logger } = this.#options
    const subjects = this.#identity.expired.map(subjectOf)
    if (subjects.length > 0) logger.warn({ listener, subjects }, 'expired CA certificates left out')
  }

  #warnOfTrust(): void {
    const { listenerName: listener, logger } = this.#options
    const { trusted, untrusted, clientAuth } = this.#identity
    if (clientAuth === 'none' && !this.#options.connects) return
    if (untrusted.length > 0) {
      const remedy = 'if their certificates must be accepted, add them as trusted entries with keytool -importcert'
      const subjects = untrusted.map(subjectOf)
      logger.warn(
        { listener, subjects, remedy },
        'CAs are not trusted: the trust store has them only in the chain of a key',
      )
    }
    // OpenSSL looks an issuer up by its name, and tries no second one.
    const namesakes = [...Map.groupBy(trusted, ({ subject }) => subject).values()].filter(([first, ...others]) =>
      others.some(({ publicKey }) => !publicKey.equals(first!.publicKey)),
    )
    if (namesakes.length === 0) return
    const remedy = 'give each CA its own subject, or issue the certificates with an authorityKeyIdentifier'
    logger.warn(
      { listener, subjects: namesakes.map(([first]) => subjectOf(first!)), remedy },
      'trusted CAs have the same subject: a certificate without an authority key identifier is checked against only one',
    )
  }

  /** Once a day, and once an hour from the last day on. */
  #warnOfExpiry(): void {
    const { listenerName: listener, logger, time } = this.#options
    const { chain, trusted } = this.#identity
    for (const certificate of [...chain, ...authorityOf(chain, trusted)]) {
      const endMs = certificate.validToDate.getTime()
      const leftMs = endMs - time.clock.now()
      if (leftMs > Math.min(warningPeriodMs, (endMs - certificate.validFromDate.getTime()) / 4)) continue
      const sinceMs = time.clock.monotonic() - (this.#warnedMs.get(certificate) ?? Number.NEGATIVE_INFINITY)
      if (sinceMs < (leftMs > dayMs ? dayMs : hourMs)) continue
      this.#warnedMs.set(certificate, time.clock.monotonic())
      const store = this.#loaded.config[chain.includes(certificate) ? 'keyStore' : 'trustStore']
      const subject = `The ${certificate === chain[0] ? '' : 'CA '}certificate of listener ${listener}`
      const warning = `${subject} ${endText(leftMs)} (${store?.location?.text ?? 'in the settings'})`
      const fields = { warning, ...factsOf(certificate) }
      if (leftMs > 0) logger.warn(fields, 'certificate expires soon')
      else logger.error(fields, 'certificate has expired')
    }
  }
}

async function snapshotOf(given: TlsConfig, { files }: CertificateWatchOptions): Promise<Snapshot> {
  const config = await withRenewedTexts(given, files)
  const contents = new Map<string, Buffer>()
  for (const store of [config.keyStore, config.trustStore]) {
    if (store?.location === undefined) continue
    const path = resolve(store.location.text)
    const bytes = await files.readFile(path, maxStoreBytes).catch(() => undefined) // `load` reports the problem
    if (bytes !== undefined) contents.set(path, bytes)
  }
  return { config, contents }
}

function load(
  { config, contents }: Snapshot,
  { files, time, listens, connects }: CertificateWatchOptions,
): Promise<TlsIdentity> {
  const readFile: Files['readFile'] = async (path, maxBytes) =>
    contents.get(path) ?? (await files.readFile(path, maxBytes))
  return loadTls(config, { files: { readFile }, nowMs: time.clock.now(), listens, connects })
}

function pathOf(store: TlsConfig['trustStore']): string | undefined {
  return store?.location && resolve(store.location.text)
}

function factsOf(certificate: X509Certificate): Record<string, string> {
  return { subject: subjectOf(certificate), validUntil: certificate.validToDate.toISOString() }
}

function endText(leftMs: number): string {
  if (leftMs <= 0) return 'has expired'
  if (leftMs >= 2 * dayMs) return `expires in ${Math.floor(leftMs / dayMs)} days`
  return leftMs >= 2 * hourMs ? `expires in ${Math.floor(leftMs / hourMs)} hours` : 'expires in less than 2 hours'
}

function namesOf({ chain }: TlsIdentity): string[] {
  return chain[0]?.subjectAltName?.split(', ') ?? []
}
