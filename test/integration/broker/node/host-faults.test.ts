/** Real processes whose machine changes under them. `test/simulation/cluster/failover/hosts.test.ts` has the cases that need no real system. */
import { execFileSync } from 'node:child_process'
import { closeSync, mkdirSync, openSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import {
  createAuthority,
  createRealPlatform,
  issueCertificate,
  replaceFile,
} from '../../../../src/foundation/platform/index.ts'
import { until } from '../../../support/condition.ts'
import { rookeryInProcess } from '../../../support/in-process/rookery-in-process.ts'
import { BrokerProcess } from '../../../support/processes/broker-process.ts'
import { ClusterProcesses } from '../../../support/processes/cluster-processes.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

/** Does to a path what a late volume does, and needs no root. Returns the function that reads the volume. */
function mountOver(path: string) {
  renameSync(path, `${path}.hidden`)
  mkdirSync(path)
  for (const name of ['.lock', 'meta.properties']) writeFileSync(join(path, name), 'of the volume')
  return () => readdirSync(path).map((name) => `${name} ${readFileSync(join(path, name))}`)
}

/** A node saves the marks of new partitions in the background, and a call that is under way during `mountOver` can reach the volume. */
function untilMarksAreSaved(directory: string, topic: string, partitionCount: number) {
  const lines = () => readFileSync(join(directory, 'replica-marks-checkpoint'), 'utf8').split('\n')
  const savedCount = () => lines().filter((line) => line.startsWith(`${topic} `)).length
  return until(() => savedCount() === partitionCount, `the marks of ${topic} are saved`)
}

/** Keeps all threads of the pool busy with opening a pipe, until the returned function is called. */
function holdThreadPool(directory: string) {
  const pipe = join(directory, 'pipe')
  execFileSync('mkfifo', [pipe])
  const readers = Array.from({ length: Number(process.env.UV_THREADPOOL_SIZE ?? 4) }, () => open(pipe, 'r'))
  return async () => {
    const writer = openSync(pipe, 'w')
    for (const reader of readers) await (await reader).close()
    closeSync(writer)
  }
}

const untouched = ['.lock of the volume', 'meta.properties of the volume']
const replacedText = 'is no longer the directory that the node locked'

describe.skipIf(process.platform === 'win32')('a directory that takes the place of the locked one', () => {
  test('is not changed by any call', async () => {
    await using folder = await temporaryFolder()
    const { files } = createRealPlatform()
    const data = join(folder.path, 'data')
    const file = join(data, 'meta.properties')
    mkdirSync(data)
    const lock = await files.lockDirectory(data)
    const volume = mountOver(data)
    const calls = [
      () => replaceFile(files, data, 'meta.properties', Buffer.from('new')),
      () => files.open(file, 'write'),
      async () => files.openSync(file, 'create'),
      () => files.rename(file, join(folder.path, 'outside')),
      async () => files.renameSync(file, `${file}.old`),
      () => files.makeDirectory(join(data, 'orders-0')),
      async () => files.makeDirectorySync(join(data, 'orders-0')),
      () => files.removeDirectory(data),
      () => files.removeTree(data),
    ]
    for (const call of calls) await expect(call(), String(call)).rejects.toThrow(replacedText)
    await files.makeDirectory(`${data}-2`)
    await lock.release()
    expect(volume()).toEqual(untouched)
  })

  test('is named as the cause when a call fails that was under way', async () => {
    await using folder = await temporaryFolder()
    const { files } = createRealPlatform()
    const data = join(folder.path, 'data')
    const file = join(data, 'orders-0', 'partition.metadata')
    mkdirSync(join(data, 'orders-0'), { recursive: true })
    writeFileSync(file, '')
    const lock = await files.lockDirectory(data)
    const releasePool = holdThreadPool(folder.path)
    const calls = Promise.allSettled([files.open(`${file}.tmp`, 'create'), files.rename(file, `${file}.old`)])
    mountOver(data)
    await releasePool()
    const refused = { reason: { message: expect.stringContaining(replacedText) } }
    expect(await calls).toMatchObject([refused, refused])
    await lock.release()
  })

  test('goes offline, and stops the node if it is the metadata directory', async () => {
    await using folder = await temporaryFolder()
    const [first, second] = [join(folder.path, 'first'), join(folder.path, 'second')]
    await using broker = await BrokerProcess.start({ folder: `${first},${second}`, args: ['--topic', 'orders:4'] })
    await untilMarksAreSaved(second, 'orders', 2)
    const secondVolume = mountOver(second)
    await broker.program.until(({ stdout }) => stdout.includes('log directory is offline'), 'it is offline')
    expect(await rookeryInProcess('topics', 'create', 'more', '-b', broker.bootstrapServers)).toMatchObject({ code: 0 })
    await untilMarksAreSaved(first, 'more', 1)
    const firstVolume = mountOver(first)
    expect(await broker.program.ended()).toMatchObject({ exitCode: 1, stderr: expect.stringContaining(replacedText) })
    expect([firstVolume(), secondVolume()]).toEqual([untouched, untouched])
  })

  test('ends the start of a node that waits for its peers', async () => {
    await using cluster = await ClusterProcesses.prepare()
    const { program } = cluster.launch(1)
    await program.until(({ stdout }) => stdout.includes('waiting for all voters'), 'it waits')
    const volume = mountOver(join(cluster.folder, 'node-1'))
    expect(await program.ended()).toMatchObject({ exitCode: 1, stderr: expect.stringContaining(replacedText) })
    expect(volume()).toEqual(untouched)
  })
})

test('doctor warns of a certificate near its end, and an expired one fails only the rolling check', {
  tags: 'long',
}, async () => {
  await using folder = await temporaryFolder()
  const path = (name: string) => join(folder.path, name)
  const dayMs = 86_400_000
  const authority = createAuthority('ca', 400 * dayMs)
  const { key } = issueCertificate(authority, '127.0.0.1', dayMs)
  const install = (validMs: number) =>
    writeFileSync(path('node.pem'), key + issueCertificate(authority, '127.0.0.1', validMs, key).certificate)
  install(20 * dayMs)
  writeFileSync(path('ca.pem'), authority.certificate)
  writeFileSync(
    path('client'),
    `security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=${path('ca.pem')}`,
  )
  const [port, httpPort] = await freePorts(2)
  await using broker = await BrokerProcess.start({
    folder: path('data'),
    listeners: `SSL://127.0.0.1:${port}`,
    config: {
      'inter.broker.listener.name': 'SSL',
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': path('node.pem'),
      'http.port': httpPort!,
    },
  })
  const doctor = await rookeryInProcess('doctor', '-b', broker.bootstrapServers, '--command-config', path('client'))
  expect(doctor.stdout).toMatch(/WARN +certificate +The certificate of broker 1 expires in (19|20)/)

  const check = async (query: string) => {
    const response = await fetch(`http://127.0.0.1:${httpPort}/readyz${query}`, { headers: { connection: 'close' } })
    return `${response.status} ${await response.text()}`
  }
  expect(await check('?rolling')).toMatch(/^200/)
  install(4000)
  await until(async () => /^503.*expired/.test(await check('?rolling')), 'the certificate has expired')
  expect(await check('')).toMatch(/^200.*could not start again/s)
  writeFileSync(path('node.pem'), 'no certificate')
  await until(async () => /^503.*cannot be loaded/.test(await check('?rolling')), 'the file is noticed')
  install(100 * dayMs)
  await until(async () => (await check('?rolling')).startsWith('200'), 'the renewed certificate is loaded')
})
