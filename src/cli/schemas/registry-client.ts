/** A client of any schema registry that has Confluent's REST API. */
import { request as httpRequest, type IncomingMessage } from 'node:http'
import { request as httpsRequest, type RequestOptions } from 'node:https'
import { messageOf, RookeryError } from '../../foundation/base/index.ts'
import { parseRegistryClientSettings, type RegistryClientSettings } from '../../foundation/config/index.ts'
import { loadTlsIdentity, machineFiles, TlsError, tlsText, tokenSource } from '../../foundation/platform/index.ts'
import { UsageError } from '../exit.ts'
import { readTextFile } from '../local-files/settings-files.ts'
import { readProperties } from '../settings.ts'

export interface RegistryOptions {
  /** Comma-separated. */
  readonly url?: string | undefined
  readonly commandConfig?: string | undefined
  /** In seconds. */
  readonly timeout: number
}

export class RegistryRequestError extends RookeryError {
  override readonly code = 'SCHEMA_REGISTRY_REQUEST_FAILED'
  /** The registry's `error_code`. Undefined if no registry responded. */
  readonly errorCode: number | undefined

  constructor(message: string, errorCode?: number) {
    super(message)
    this.errorCode = errorCode
  }
}

const maxResponseBytes = 64 * 1024 * 1024
const mediaType = 'application/vnd.schemaregistry.v1+json'
const settingsLocation = 'in the profile or the file of --command-config'

export class RegistryClient {
  readonly #urls: readonly URL[]
  readonly #options: RequestOptions
  readonly #timeoutSeconds: number

  /** Throws `ConfigError`, `UsageError`. */
  static async open({ url, commandConfig, timeout }: RegistryOptions): Promise<RegistryClient> {
    const fileName = commandConfig || undefined
    const input = { fileName, env: process.env, readFile: readTextFile }
    const settings = parseRegistryClientSettings(await readProperties(fileName), input)
    // A file describes some cluster, so its login must not go to the default address.
    const list = url ?? settings.urls ?? (fileName === undefined ? 'http://localhost:8081' : undefined)
    if (list === undefined) throw new UsageError(`${fileName} has no schema.registry.url: set it, or use --url`)
    const urls = list.split(',').map((each) => parseUrl(each.trim()))
    const tls = urls.some(({ protocol }) => protocol === 'https:') ? await tlsOptionsOf(settings) : {}
    const authorization = await authorizationOf(settings)
    const headers = {
      ...settings.headers,
      ...(authorization && { authorization }),
      accept: `${mediaType}, application/json`,
      'user-agent': 'rookery',
    }
    return new RegistryClient(urls, { ...tls, headers }, timeout)
  }

  private constructor(urls: readonly URL[], options: RequestOptions, timeoutSeconds: number) {
    this.#urls = urls
    this.#options = options
    this.#timeoutSeconds = timeoutSeconds
  }

  /** Returns the body of a success. Tries the next URL if one fails. Throws `RegistryRequestError`. */
  async call<T>(method: 'GET' | 'POST' | 'DELETE', path: string, body?: object): Promise<T> {
    const failures: string[] = []
    for (const url of this.#urls) {
      const signal = AbortSignal.timeout(this.#timeoutSeconds * 1000)
      try {
        const response = await this.#send(url, { method, signal }, path, body)
        return resultOf(url, response, await readBody(response)) as T
      } catch (error) {
        if (error instanceof RegistryRequestError && error.errorCode !== undefined) throw error
        const reason = signal.aborted ? `no response in ${this.#timeoutSeconds} s (--timeout)` : reasonOf(error)
        failures.push(`Cannot use the schema registry at ${url.origin}: ${reason}`)
      }
    }
    throw new RegistryRequestError(failures.join('\n'))
  }

  #send(url: URL, own: RequestOptions, path: string, body: object | undefined): Promise<IncomingMessage> {
    const options = {
      ...this.#options,
      ...own,
      // Not a part of the URL, whose parser would drop a subject named `..`.
      path: url.pathname.replace(/\/+$/, '') + path,
      headers: { ...this.#options.headers, ...(body && { 'content-type': mediaType }) },
    }
    const request = url.protocol === 'https:' ? httpsRequest : httpRequest
    return new Promise((resolve, reject) => {
      request(url, options, resolve).on('error', reject).end(JSON.stringify(body))
    })
  }
}

function parseUrl(text: string): URL {
  const url = URL.parse(text.includes('://') ? text : `http://${text}`)
  if (url !== null && /^https?:$/.test(url.protocol)) return url
  // The text is not quoted, because it may hold a password.
  throw new UsageError("The registry's URL is invalid: expected http://HOST:PORT or https://HOST:PORT")
}

async function tlsOptionsOf({ tls }: RegistryClientSettings): Promise<RequestOptions> {
  try {
    const surroundings = { files: machineFiles, nowMs: Date.now(), listens: false }
    const { context, checksHostNames } = await loadTlsIdentity(tls, surroundings)
    return { ...context, ...(!checksHostNames && { checkServerIdentity: () => undefined }) }
  } catch (error) {
    throw error instanceof TlsError ? new UsageError(error.message) : error
  }
}

async function authorizationOf({ login }: RegistryClientSettings): Promise<string | undefined> {
  if (login === undefined) return undefined
  if (login.kind === 'basic') return `Basic ${Buffer.from(login.userInfo).toString('base64')}`
  if (login.kind === 'token') return `Bearer ${login.token}`
  try {
    return `Bearer ${await tokenSource({ ...login, tls: undefined })()}`
  } catch (error) {
    throw new RegistryRequestError(`bearer.auth.issuer.endpoint.url: ${messageOf(error)}`)
  }
}

async function readBody(response: IncomingMessage): Promise<unknown> {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of response as AsyncIterable<Buffer>) {
    size += chunk.length
    if (size > maxResponseBytes) throw new Error(`the response has more than ${maxResponseBytes} bytes`)
    chunks.push(chunk)
  }
  try {
    return JSON.parse(Buffer.concat(chunks).toString())
  } catch {
    return undefined
  }
}

function resultOf(url: URL, { statusCode = 0, headers }: IncomingMessage, body: unknown): unknown {
  if (statusCode < 300 && body !== undefined) return body
  if (statusCode === 401) {
    const remedy = `set basic.auth.user.info=USER:PASSWORD, basic.auth.credentials.source=SASL_INHERIT or bearer.auth.token ${settingsLocation}`
    throw new RegistryRequestError(`The schema registry at ${url.origin} needs a valid login: ${remedy}`, 401)
  }
  const { error_code: errorCode, message } = (body ?? {}) as Record<string, unknown>
  if (typeof errorCode === 'number' && typeof message === 'string') throw new RegistryRequestError(message, errorCode)
  // A redirect is not followed, because it would take the login to another address.
  if (headers.location !== undefined) throw new Error(`it redirects to ${headers.location}. Check the URL`)
  throw new Error(`its response, with HTTP status ${statusCode}, is not that of a registry. Check the URL`)
}

function reasonOf(error: unknown): string {
  const cause = error instanceof AggregateError ? (error.errors[0] as unknown) : error
  const code = String((cause as NodeJS.ErrnoException).code)
  if (code === 'ECONNREFUSED') {
    return 'nothing listens there. Start one with `rookery start --schema-registry`, or name another with --url'
  }
  if (/SELF_SIGNED|UNABLE_TO_(?:GET_ISSUER|VERIFY)/.test(code)) {
    return `its certificate is not trusted. Set schema.registry.ssl.truststore.location ${settingsLocation}`
  }
  const isWrongProtocol = /^(?:ECONNRESET|EPROTO|HPE_|ERR_SSL_WRONG_VERSION)/.test(code)
  return tlsText(cause) + (isWrongProtocol ? '. Check the port, and whether it takes http:// or https://' : '')
}
