import { createHash } from 'node:crypto'
import type * as sdk from '@aws-sdk/client-s3'
import { messageOf, UsageError, unlessAborted } from '../../base/index.ts'
import { systemCodeOf } from '../errors.ts'
import { type ObjectStore, ObjectStoreError, type StoredObject } from '../object-store.ts'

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
  return new S3Store(loaded, location)
}

class S3Store implements ObjectStore {
  readonly url: string
  readonly #sdk: typeof sdk
  readonly #client: sdk.S3Client
  readonly #location: S3Location

  constructor(loaded: typeof sdk, location: S3Location) {
    const { bucket, prefix, credentials } = location
    const { AWS_REGION, AWS_DEFAULT_REGION, AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL } = process.env
    const endpoint = location.endpoint ?? (AWS_ENDPOINT_URL_S3 || AWS_ENDPOINT_URL || undefined)
    this.url = `s3://${bucket}/${prefix}`
    this.#sdk = loaded
    this.#location = { ...location, endpoint }
    this.#client = new loaded.S3Client({
      region: location.region ?? (AWS_REGION || AWS_DEFAULT_REGION || 'us-east-1'),
      followRegionRedirects: true,
      requestHandler: { connectionTimeout: idleTimeoutMs, socketTimeout: idleTimeoutMs },
      // Other stores refuse the SDK's newer checksums.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      ...(endpoint === undefined ? {} : { endpoint, forcePathStyle: true }),
      ...(credentials === undefined ? {} : { credentials: { ...credentials } }),
    })
  }

  async put(key: string, chunks: readonly Uint8Array[]): Promise<void> {
    const Body = Buffer.concat(chunks)
    const ContentMD5 = createHash('md5').update(Body).digest('base64')
    const command = new this.#sdk.PutObjectCommand({ ...this.#named(key), Body, ContentMD5 })
    await this.#attempt('write to', (options) => this.#client.send(command, options))
  }

  get(key: string, range?: { readonly start: number; readonly end: number }): Promise<Buffer | undefined> {
    const Range = range && `bytes=${range.start}-${range.end - 1}`
    const command = new this.#sdk.GetObjectCommand({ ...this.#named(key), Range })
    return this.#attempt('read', async (options) => {
      try {
        const { Body, ContentLength } = await this.#client.send(command, options)
        const bytes = await unlessAborted(Body!.transformToByteArray(), options.abortSignal)
        if (bytes.length < (ContentLength ?? 0)) throw new Error(`The response for ${key} broke off`)
        return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
      } catch (error) {
        if (error instanceof this.#sdk.NoSuchKey) return undefined
        throw error
      }
    })
  }

  async list(prefix: string): Promise<readonly StoredObject[]> {
    const objects = (await this.#pages(prefix, undefined)).flatMap(({ Contents = [] }) => Contents)
    return objects
      .map(({ Key, Size = 0, LastModified }) => ({
        key: Key!.slice(this.#location.prefix.length),
        sizeBytes: Size,
        modifiedMs: LastModified?.getTime() ?? 0,
      }))
      .sort((left, right) => (left.key < right.key ? -1 : 1))
  }

  async listTop(): Promise<readonly string[]> {
    const prefixes = (await this.#pages('', '/')).flatMap(({ CommonPrefixes = [] }) => CommonPrefixes)
    return prefixes.map(({ Prefix }) => Prefix!.slice(this.#location.prefix.length, -1)).sort()
  }

  async delete(key: string): Promise<void> {
    const command = new this.#sdk.DeleteObjectCommand(this.#named(key))
    await this.#attempt('delete from', (options) => this.#client.send(command, options))
  }

  close(): void {
    this.#client.destroy()
  }

  async #pages(prefix: string, Delimiter: string | undefined): Promise<sdk.ListObjectsV2CommandOutput[]> {
    const { Bucket, Key: Prefix } = this.#named(prefix)
    const pages: sdk.ListObjectsV2CommandOutput[] = []
    const tokens = new Set<string | undefined>()
    do {
      const ContinuationToken = pages.at(-1)?.NextContinuationToken || undefined
      if (tokens.has(ContinuationToken)) {
        const reason = 'The store says that the listing is truncated, but gives no new token to continue it'
        throw new ObjectStoreError(`Cannot list ${this.url}: ${reason}`, { retriable: false })
      }
      tokens.add(ContinuationToken)
      const command = new this.#sdk.ListObjectsV2Command({ Bucket, Prefix, Delimiter, ContinuationToken })
      pages.push(await this.#attempt('list', (options) => this.#client.send(command, options)))
    } while (pages.at(-1)!.IsTruncated === true)
    return pages
  }

  #named(key: string): { Bucket: string; Key: string } {
    return { Bucket: this.#location.bucket, Key: `${this.#location.prefix}${key}` }
  }

  async #attempt<T>(verb: string, work: (options: { abortSignal: AbortSignal }) => Promise<T>): Promise<T> {
    try {
      return await work({ abortSignal: AbortSignal.timeout(timeoutMs) })
    } catch (error) {
      const { name = '', $metadata } = error as Partial<sdk.S3ServiceException>
      const status = $metadata?.httpStatusCode ?? 0
      const isRefused = name === 'CredentialsProviderError' || (status >= 400 && status < 500 && status !== 429)
      const { endpoint } = this.#location
      const where = endpoint === undefined ? this.url : `${this.url} at ${endpoint}`
      const reason = explanations[name] ?? (messageOf(error) || systemCodeOf(error))
      const retriable = !isRefused || name === 'RequestTimeout' || name === 'ExpiredToken'
      throw new ObjectStoreError(`Cannot ${verb} ${where}: ${reason}`, { retriable })
    }
  }
}

const checkKeys = 'Check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY'
const explanations: Readonly<Record<string, string>> = {
  NoSuchBucket: 'The bucket does not exist. Create it first',
  AccessDenied: 'Access is denied. A backup needs ListBucket, GetObject, PutObject and DeleteObject',
  InvalidAccessKeyId: `The store does not know the access key. ${checkKeys}`,
  SignatureDoesNotMatch: `The secret key is wrong. ${checkKeys}`,
  CredentialsProviderError: `No credentials were found. ${checkKeys}`,
  AbortError: `There was no response within ${timeoutMs / 1000} s`,
}
