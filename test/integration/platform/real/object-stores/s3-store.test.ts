import { writeFile } from 'node:fs/promises'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createRealPlatform, openObjectStore } from '../../../../../src/platform/index.ts'
import { temporaryFolder } from '../../../../support/temporary-folder.ts'

interface Reply {
  readonly status: number
  readonly code?: string
  readonly message?: string
  readonly headers?: Record<string, string>
}

/** A store on a mock server. Its credentials and its profile come only from files of the test. */
async function setUp(replyTo: (request: IncomingMessage) => Reply, config = '') {
  const folder = await temporaryFolder()
  onTestFinished(() => folder[Symbol.asyncDispose]())
  const [configPath, credentialsPath] = [join(folder.path, 'config'), join(folder.path, 'credentials')]
  const useKey = (key: string) =>
    writeFile(credentialsPath, `[shop]\naws_access_key_id=${key}\naws_secret_access_key=secret-of-${key}\n`)
  await Promise.all([useKey('first'), writeFile(configPath, config)])
  const environment = {
    AWS_ACCESS_KEY_ID: undefined,
    AWS_SECRET_ACCESS_KEY: undefined,
    AWS_REGION: undefined,
    AWS_DEFAULT_REGION: undefined,
    AWS_PROFILE: 'shop',
    AWS_CONFIG_FILE: configPath,
    AWS_SHARED_CREDENTIALS_FILE: credentialsPath,
    AWS_EC2_METADATA_DISABLED: 'true',
  }
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value)
  onTestFinished(() => void vi.unstubAllEnvs())
  const scopes: string[] = []
  const server = createServer((request, response) => {
    scopes.push(/Credential=(\w+)\/\d+\/([\w-]+)/.exec(request.headers.authorization!)!.slice(1).join(' '))
    const { status, code, message = code, headers } = replyTo(request)
    const body = code && `<Error><Code>${code}</Code><Message>${message}</Message></Error>`
    request.resume().on('end', () => response.writeHead(status, headers).end(body))
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => server.close().closeAllConnections())
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const store = await openObjectStore(createRealPlatform(), 's3://bucket', { endpoint })
  onTestFinished(() => store.close())
  return { store, scopes, useKey }
}

test('a bucket takes the region of the profile, and a rotated key from the credentials file', async () => {
  let validKey = 'first'
  const { store, scopes, useKey } = await setUp(
    ({ headers }) =>
      headers.authorization!.includes(`=${validKey}/`) ? { status: 200 } : { status: 403, code: 'InvalidAccessKeyId' },
    '[default]\nregion = us-west-2\n[profile shop]\nregion = eu-west-1\n',
  )
  await store.put('key', [Buffer.from('a')])
  validKey = 'second'
  await useKey(validKey)
  await store.put('key', [Buffer.from('b')])
  expect(scopes).toEqual(['first eu-west-1', 'first eu-west-1', 'second eu-west-1'])
})

test.each([
  ['Access Denied', /Access is denied\. Allow ListBucket/],
  ['Not authorized to perform kms:GenerateDataKey', /Access is denied: Not authorized to perform kms:GenerateDataKey$/],
])("a denial with the message '%s' keeps the store's reason if it has one", async (message, expected) => {
  const { store } = await setUp(() => ({ status: 403, code: 'AccessDenied', message }))
  await expect(store.put('key', [])).rejects.toThrow(expected)
})

test('a deletion succeeds for a missing object, fails for a missing bucket, and notices versioning', async () => {
  let reply: Reply = { status: 404, code: 'NoSuchKey' }
  const { store } = await setUp(() => reply)
  await store.delete('key')
  expect(store.keepsDeleted).toBe(false)
  reply = { status: 404, code: 'NoSuchBucket' }
  await expect(store.delete('key')).rejects.toThrow('The bucket does not exist')
  reply = { status: 204, headers: { 'x-amz-delete-marker': 'true' } }
  await store.delete('key')
  expect(store.keepsDeleted).toBe(true)
})
