import { createHash } from 'node:crypto'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { finished } from 'node:stream/promises'
import type * as sdk from '@aws-sdk/client-s3'
import { messageOf, UsageError, unlessAborted } from '../../../base/index.ts'
import { systemCodeOf } from '../../errors.ts'
import { type ListOptions, type ObjectStore, ObjectStoreError, type StoredObject } from '../../object-store.ts'
import { nativeTimers } from '../native-timers.ts'
import { configuredRegion } from './aws-region.ts'

export interface S3Location {
  readonly bucket: string
  /** Empty, or it ends with a slash. */
  readonly prefix: string
  /** For a store other than AWS. Its buckets are addressed by path. */
  readonly endpoint?: string | undefined
  readonly region?: string | undefined
  /** Without them the SDK looks for credentials in its usual places. */
  readonly credentials?: { readonly accessKeyId: string; readonly secretAccessKey: string } | undefined
}

/** For one call with its retries. A slice of 16 MiB needs a link of about 1 Mbit/s. */
const timeoutMs = 120_000
/** For a connection that carries nothing. */
const idleTimeoutMs = 30_000
/** Hashed in about a millisecond. */
const pieceBytes = 256 * 1024

interface OutgoingRequest {
  readonly headers: Record<string, string>
  body: unknown
}

/** Throws `UsageError` if the SDK is not installed. */
export async function openS3Store(location: S3Location): Promise<ObjectStore> {
  let loaded: typeof sdk
  try {
    loaded = await import('@aws-sdk/client-s3')
  } catch (error) {
    if (!systemCodeOf(error).endsWith('MODULE_NOT_FOUND')) throw error
    throw new UsageError(
      'A bucket needs the package @aws-sdk/client-s3: run `npm install @aws-sdk/client-s3` beside rookery',
    )
  }
  return new S3Store(loaded, { ...location, region: location.region ?? (await configuredRegion()) })
}

class S3Store implements ObjectStore {
  readonly url: string
  keepsDeleted = false
  readonly #sdk: typeof sdk
  readonly #client: sdk.S3Client
  readonly #location: S3Location

  constructor(loaded: typeof sdk, location: S3Location) {
    const { bucket, prefix, credentials } = location
    const { AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL } = process.env
    const endpoint = location.endpoint ?? (AWS_ENDPOINT_URL_S3 || AWS_ENDPOINT_URL || undefined)
    this.url = `s3://${bucket}/${prefix}`
    this.#sdk = loaded
    this.#location = { ...location, endpoint }
    this.#client = new loaded.S3Client({
      region: location.region ?? 'us-east-1',
      followRegionRedirects: true,
      requestHandler: { connectionTimeout: idleTimeoutMs, socketTimeout: idleTimeoutMs },
      // Other stores refuse the SDK's newer checksums.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      ...(endpoint === undefined ? {} : { endpoint, forcePathStyle: true }),
      // The SDK passes `ignoreCache` to its providers. Without it they read a credentials file only once in a process.
      ...(credentials === undefined ? { ignoreCache: true } : { credentials: { ...credentials } }),
    })
  }

  /** Hashes and sends the chunks in pieces. The SDK would take a whole body in one turn of the event loop. */
  async put(key: string, chunks: readonly Uint8Array[], signal?: AbortSignal): Promise<void> {
    const pieces = chunks.flatMap(piecesOf)
    const [md5, sha256] = [createHash('md5'), createHash('sha256')]
    let sizeBytes = 0
    for (const piece of pieces) {
      md5.update(piece)
      sha256.update(piece)
      const piecesBefore = Math.floor(sizeBytes / pieceBytes)
      sizeBytes += piece.length
      if (Math.floor(sizeBytes / pieceBytes) > piecesBefore)
        await new Promise((resolve) => nativeTimers.setImmediate(resolve))
    }
    const command = new this.#sdk.PutObjectCommand({
      ...this.#named(key),
      Body: Buffer.alloc(0),
      ContentLength: sizeBytes,
      ContentMD5: md5.digest('base64'),
    })
    const digest = sha256.digest('hex')
    command.middlewareStack.add(
      (next) => (args) => {
        // The signer takes this header instead of hashing the body.
        ;(args.request as OutgoingRequest).headers['x-amz-content-sha256'] = digest
        return next(args)
      },
      { step: 'build' },
    )
    // This step runs for each attempt, on a signed copy of the request. So the SDK's retries get a new stream.
    command.middlewareStack.add(
      (next) => (args) => {
        ;(args.request as OutgoingRequest).body = Readable.from(pieces, { objectMode: false })
        return next(args)
      },
      { step: 'deserialize' },
    )
    await this.#attempt('write to', signal, (options) => this.#client.send(command, options))
  }

  get(
    key: string,
    range?: { readonly start: number; readonly end: number },
    signal?: AbortSignal,
  ): Promise<Buffer | undefined> {
    const Range = range && `bytes=${range.start}-${range.end - 1}`
    const command = new this.#sdk.GetObjectCommand({ ...this.#named(key), Range })
    return this.#attempt('read', signal, async (options) => {
      try {
        const { Body, ContentLength } = await this.#client.send(command, options)
        return await unlessAborted(contentOf(key, Body as Readable, ContentLength), options.abortSignal)
      } catch (error) {
        if (error instanceof this.#sdk.NoSuchKey) return undefined
        throw error
      }
    })
  }

  async list(prefix: string, options: ListOptions = {}, signal?: AbortSignal): Promise<readonly StoredObject[]> {
    const found: StoredObject[] = []
    for await (const { Contents = [] } of this.#pages(prefix, undefined, options, signal)) {
      const objects = Contents.map(({ Key, Size = 0, LastModified }) => ({
        key: Key!.slice(this.#location.prefix.length),
        sizeBytes: Size,
        modifiedMs: LastModified?.getTime() ?? 0,
      }))
      if (options.onPage === undefined) for (const object of objects) found.push(object)
      else options.onPage(objects)
    }
    return found.sort((left, right) => (left.key < right.key ? -1 : 1))
  }

  async listTop(prefix = '', signal?: AbortSignal): Promise<readonly string[]> {
    const prefixes: sdk.CommonPrefix[] = []
    for await (const { CommonPrefixes = [] } of this.#pages(prefix, '/', {}, signal)) prefixes.push(...CommonPrefixes)
    return prefixes.map(({ Prefix }) => Prefix!.slice(this.#location.prefix.length + prefix.length, -1)).sort()
  }

  async delete(key: string, signal?: AbortSignal): Promise<void> {
    const command = new this.#sdk.DeleteObjectCommand(this.#named(key))
    await this.#attempt('delete from', signal, async (options) => {
      try {
        const { DeleteMarker } = await this.#client.send(command, options)
        this.keepsDeleted = DeleteMarker === true
      } catch (error) {
        // Google Cloud Storage responds with 404 for a missing object, where S3 responds with 204.
        const { name, $metadata } = error as Partial<sdk.S3ServiceException>
        if ($metadata?.httpStatusCode !== 404 || name === 'NoSuchBucket') throw error
      }
    })
  }

  close(): void {
    this.#client.destroy()
  }

  async *#pages(
    prefix: string,
    Delimiter: string | undefined,
    { after, limit = Number.POSITIVE_INFINITY, retrying }: ListOptions,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<sdk.ListObjectsV2CommandOutput> {
    const { Bucket, Key: Prefix } = this.#named(prefix)
    let page: sdk.ListObjectsV2CommandOutput | undefined
    const tokens = new Set<string | undefined>()
    const StartAfter = after === undefined ? undefined : this.#named(after).Key
    let count = 0
    do {
      // A copy, because a part of a string keeps the whole response in memory.
      const ContinuationToken: string | undefined =
        Buffer.from(page?.NextContinuationToken ?? '').toString() || undefined
      if (tokens.has(ContinuationToken)) {
        const reason = 'The store says that the listing is truncated, but gives no new token to continue it'
        throw new ObjectStoreError(`Cannot list ${this.url}: ${reason}`, { retriable: false })
      }
      tokens.add(ContinuationToken)
      const command = new this.#sdk.ListObjectsV2Command({ Bucket, Prefix, Delimiter, StartAfter, ContinuationToken })
      const request = () =>
        this.#attempt('list', signal, (options) => this.#client.send(command, options).then(wholePage))
      page = await (page === undefined || retrying === undefined ? request() : retrying(request))
      count += page.Contents?.length ?? 0
      yield page
    } while (page.IsTruncated === true && count < limit)
  }

  #named(key: string): { Bucket: string; Key: string } {
    return { Bucket: this.#location.bucket, Key: `${this.#location.prefix}${key}` }
  }

  async #attempt<T>(
    verb: string,
    signal: AbortSignal | undefined,
    work: (options: { abortSignal: AbortSignal }) => Promise<T>,
  ): Promise<T> {
    try {
      const options = { abortSignal: signal ?? AbortSignal.timeout(timeoutMs) }
      return await work(options).catch(async (error: unknown) => {
        if (await this.#renewCredentials(error)) return await work(options)
        throw error
      })
    } catch (error) {
      const { name = '', $metadata } = error as Partial<sdk.S3ServiceException>
      const status = $metadata?.httpStatusCode ?? 0
      const isRefused =
        name === 'CredentialsProviderError' || (status >= 400 && status < 500 && ![408, 429].includes(status))
      const { endpoint } = this.#location
      const where = endpoint === undefined ? this.url : `${this.url} at ${endpoint}`
      const retriable = !isRefused || passingErrors.includes(name)
      const message = `Cannot ${verb} ${where}: ${reasonOf(error, name)}`
      throw new ObjectStoreError(this.#withoutCredentials(message), { retriable })
    }
  }

  /** Reads the credentials again if the store has refused them. True if the call is worth another attempt. */
  async #renewCredentials(error: unknown): Promise<boolean> {
    const { name = '' } = error as Partial<Error>
    if (this.#location.credentials !== undefined || !credentialErrors.includes(name)) return false
    return await this.#client.config.credentials({ forceRefresh: true }).then(
      () => true,
      () => false,
    )
  }

  /** A store may quote the Authorization header, and an endpoint from the environment may have a password. */
  #withoutCredentials(message: string): string {
    const { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN } = process.env
    const { accessKeyId, secretAccessKey } = this.#location.credentials ?? {}
    // A shorter one, such as "test", may also be the bucket's name.
    return [AWS_SESSION_TOKEN, AWS_SECRET_ACCESS_KEY, secretAccessKey, AWS_ACCESS_KEY_ID, accessKeyId]
      .reduce<string>((text, secret = '') => (secret.length < 12 ? text : text.replaceAll(secret, '[hidden]')), message)
      .replace(/(https?:\/\/)\S*@/g, '$1')
      .replace(/\b(Credential|Signature)=[^\s,]+/g, '$1=[hidden]')
  }
}

/** A proxy's page, or no body at all, may come with status 200. The SDK takes that for an empty listing. */
function wholePage(page: sdk.ListObjectsV2CommandOutput): sdk.ListObjectsV2CommandOutput {
  if (page.IsTruncated !== undefined) return page
  throw new Error('The response is not a whole listing')
}

function piecesOf(chunk: Uint8Array): Uint8Array[] {
  const count = Math.ceil(chunk.length / pieceBytes)
  return Array.from({ length: count }, (_, index) => chunk.subarray(index * pieceBytes, (index + 1) * pieceBytes))
}

/** The errors with a status from 400 to 499 that a later attempt may not get. The last two mean a concurrent change. */
const passingErrors = ['RequestTimeout', 'ExpiredToken', 'OperationAborted', 'ConditionalRequestConflict']

/** Some stores respond with AccessDenied to a key that they no longer know. */
const credentialErrors = ['InvalidAccessKeyId', 'SignatureDoesNotMatch', 'ExpiredToken', 'InvalidToken', 'AccessDenied']

function reasonOf(error: unknown, name: string): string {
  const own = messageOf(error) || systemCodeOf(error)
  if (name !== 'AccessDenied') return explanations[name] ?? own
  // The store's own reason may name a KMS key, a policy or an object lock.
  const isBare = /^(?:access ?denied|unknown ?error)\.?$/i.test(own)
  return `Access is denied${isBare ? '. Allow ListBucket, GetObject, PutObject and DeleteObject' : `: ${own}`}`
}

const checkKeys = 'Check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY'
const explanations: Readonly<Record<string, string>> = {
  NoSuchBucket: 'The bucket does not exist. Create it first',
  InvalidAccessKeyId: `The store does not know the access key. ${checkKeys}`,
  SignatureDoesNotMatch: `The secret key is wrong. ${checkKeys}`,
  CredentialsProviderError: `No credentials were found. ${checkKeys}`,
  AbortError: `There was no response within ${timeoutMs / 1000} s`,
}

/** Copies each piece at once. Pieces that are kept until the end survive young collections, and cause full ones. */
async function contentOf(key: string, body: Readable, sizeBytes: number | undefined): Promise<Buffer> {
  if (sizeBytes === undefined) return await buffer(body)
  const content = Buffer.allocUnsafeSlow(sizeBytes)
  let at = 0
  body.on('data', (piece: Buffer) => {
    at += piece.copy(content, at)
  })
  await finished(body)
  if (at < sizeBytes) throw new Error(`The response for ${key} broke off`)
  return content
}
