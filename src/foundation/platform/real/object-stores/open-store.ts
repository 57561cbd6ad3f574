import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { UsageError } from '../../../base/index.ts'
import type { ObjectStore } from '../../object-store.ts'
import type { Platform } from '../../ports.ts'
import type { S3Location } from './s3-store.ts'

/** `location` is a path, a `file:` URL or `s3://bucket/prefix`. Throws `UsageError`. The stores load on first use. */
export async function openObjectStore(
  { files, random }: Pick<Platform, 'files' | 'random'>,
  location: string,
  s3: Omit<S3Location, 'bucket' | 'prefix'> = {},
): Promise<ObjectStore> {
  const [, bucket, path = ''] = /^s3:\/\/([^/\s@:]+)(?:\/+(.*?)\/*)?$/.exec(location) ?? []
  if (bucket !== undefined) {
    if (s3.endpoint !== undefined && !/^https?:\/\/[^/@]+(?:\/|$)/.test(s3.endpoint)) {
      throw new UsageError('The S3 endpoint must be an address such as http://localhost:8333, without a password')
    }
    return await (await import('./s3-store.ts')).openS3Store({ ...s3, bucket, prefix: path && `${path}/` })
  }
  const isFileUrl = location.startsWith('file://')
  if (location.trim() === '' || (!isFileUrl && /^[a-z][\w+.-]+:\//i.test(location))) {
    throw new UsageError(`Location '${location.replace(/\/\/.*@/, '//')}': expected a directory or s3://bucket/prefix`)
  }
  if (s3.endpoint !== undefined || s3.region !== undefined) {
    throw new UsageError(
      `${location} is a directory, so it has no S3 endpoint or region. A bucket is s3://bucket/prefix`,
    )
  }
  const { DirectoryStore } = await import('../../directory-store.ts')
  return new DirectoryStore(files, random, isFileUrl ? fileURLToPath(location) : resolve(location))
}
