import { isEveryAddress, RookeryError } from '../../foundation/base/index.ts'
import { type SchemaRegistryListener, schemaRegistryUrlOf, schemasTopic } from '../../foundation/config/index.ts'
import { type Listener, NetworkError, type Socket, type Timer } from '../../foundation/platform/index.ts'
import type { RegistryRequest, SchemaRegistry, SchemaRegistryHost } from '../node/index.ts'
import { RegistryMetrics } from './metrics.ts'
import type { RegistryService } from './service.ts'

/** Requests catch up by themselves. This interval bounds how long a deleted schema is still known here. */
const followIntervalMs = 1000

class RegistryListenError extends RookeryError {
  override readonly code = 'HTTP_LISTEN_FAILED'

  constructor(url: string, cause: NetworkError) {
    const reason = cause.systemCode === 'EADDRINUSE' ? 'in use by another program' : cause.systemCode
    const remedy = 'choose another port with --schema-registry PORT or schema.registry.listeners'
    super(`The schema registry cannot listen on ${url} (${reason}): ${remedy}`, { cause })
  }
}

/** Binds the registry's ports. Throws a `RookeryError` if one cannot be bound. */
export async function openSchemaRegistry(host: SchemaRegistryHost): Promise<SchemaRegistry> {
  const registry = new LazyRegistry(host)
  try {
    for (const listener of host.config.schemaRegistryListeners) await registry.listen(listener)
  } catch (error) {
    await registry.close()
    throw error
  }
  registry.follow(0)
  return registry
}

class LazyRegistry implements SchemaRegistry {
  readonly urls: string[] = []
  readonly #host: SchemaRegistryHost
  readonly #metrics: RegistryMetrics
  readonly #listeners: Listener[] = []
  #loading: Promise<RegistryService> | undefined
  #service: RegistryService | undefined
  #timer: Timer | undefined
  #isClosed = false

  constructor(host: SchemaRegistryHost) {
    this.#host = host
    this.#metrics = new RegistryMetrics(host.metrics)
  }

  async listen(listener: SchemaRegistryListener): Promise<void> {
    const { platform, tls } = this.#host
    const { scheme, host, port } = listener
    const hasTls = scheme === 'https'
    const bound = await platform.network
      .listen({ host, port, ...(hasTls && { tls: tls! }) }, (socket) => this.#accept(socket, hasTls))
      .catch((error: unknown) => {
        throw error instanceof NetworkError ? new RegistryListenError(schemaRegistryUrlOf(listener), error) : error
      })
    this.#listeners.push(bound)
    this.urls.push(schemaRegistryUrlOf({ scheme, host: isEveryAddress(host) ? 'localhost' : host, port: bound.port }))
  }

  follow(delayMs: number): void {
    if (this.#isClosed) return
    this.#timer = this.#host.platform.timers.set(delayMs, async () => {
      if (this.#hasTopic) await this.#withService((service) => service.follow())
      this.follow(followIntervalMs)
    })
  }

  errorOf(...args: Parameters<SchemaRegistry['errorOf']>): string | undefined {
    return this.#service === undefined ? 'The schemas are not loaded yet' : this.#service.errorOf(...args)
  }

  async refresh(): Promise<boolean> {
    return (await this.#withService((service) => service.refresh())) ?? false
  }

  onRejected(): void {
    this.#metrics.rejectedBatches.value++
  }

  async request(request: RegistryRequest): ReturnType<SchemaRegistry['request']> {
    if (this.#isClosed) return { ok: false, status: 503, message: 'The broker is stopping' }
    return await (await this.#load()).request(request)
  }

  async clear(): Promise<void> {
    if (this.#hasTopic) await (await this.#load()).clear()
  }

  async close(): Promise<void> {
    this.#timer?.cancel()
    const closing = this.#loading && this.#withService((service) => service.close())
    this.#isClosed = true
    await Promise.all([closing, ...this.#listeners.map((listener) => listener.close())])
  }

  get #hasTopic(): boolean {
    return this.#host.coordination.image.topics.byName(schemasTopic) !== undefined
  }

  #accept(socket: Socket, hasTls: boolean): void {
    void this.#withService((service) => service.serve(socket, hasTls)).then((isServed) => isServed || socket.destroy())
  }

  /** Resolves with undefined after `close`, and after an exception, which is logged. */
  async #withService<T>(use: (service: RegistryService) => T | Promise<T>): Promise<T | undefined> {
    if (this.#isClosed) return undefined
    try {
      return await use(await this.#load())
    } catch (error) {
      this.#host.logger.error({ error }, 'schema registry failed')
      return undefined
    }
  }

  #load(): Promise<RegistryService> {
    this.#loading ??= import('./service.ts').then(({ RegistryService }) => {
      this.#service = new RegistryService(this.#host, this.#metrics)
      return this.#service
    })
    return this.#loading
  }
}
