import { once } from 'node:events'
import { readdirSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createAuthority, issueCertificate } from '../../../src/foundation/platform/index.ts'
import { BrokerProcess } from '../../support/processes/broker-process.ts'
import { rookeryMain, runProgram } from '../../support/processes/programs.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

function check(cwd: string, ...settings: string[]) {
  const overrides = ['listeners=PLAINTEXT://127.0.0.1:0', ...settings].flatMap((each) => ['--override', each])
  return runProgram(process.execPath, [rookeryMain, 'start', '--check', ...overrides], { cwd })
}

const refusal = (text: RegExp) => ({ exitCode: 2, stderr: expect.stringMatching(text) })

test('start --check passes good settings and names a bad one, and writes nothing', async () => {
  await using folder = await temporaryFolder()
  expect(await check(folder.path)).toMatchObject({ exitCode: 0, stdout: 'Node 1 can start\n' })
  expect(await check(folder.path, 'log.retention.hours=7d')).toMatchObject(refusal(/log.retention.hours/))
  expect(readdirSync(folder.path)).toEqual([])
})

test('start --check refuses first users while no listener requires a login', async () => {
  await using folder = await temporaryFolder()
  const options = { cwd: folder.path, env: { ROOKERY_USERS: 'admin=admin-secret' } }
  expect(await runProgram(process.execPath, [rookeryMain, 'start', '--check'], options)).toMatchObject(
    refusal(/no listener requires a login/),
  )
})

test('start --check names an expired certificate and a port that is taken, both at once', async () => {
  await using folder = await temporaryFolder()
  const server = createServer().listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const { key, certificate } = issueCertificate(createAuthority('test', 1e9), 'localhost', -60_000)
  writeFileSync(join(folder.path, 'node.pem'), key + certificate)
  const listener = `listeners=SSL://127.0.0.1:${(server.address() as AddressInfo).port}`
  expect(await check(folder.path, listener, 'ssl.keystore.type=PEM', 'ssl.keystore.location=node.pem')).toMatchObject(
    refusal(/expired.*is in use by another program/s),
  )
})

test("start --check passes beside the running node, and refuses another node's data", async () => {
  await using folder = await temporaryFolder()
  await using node = await BrokerProcess.start({ folder: folder.path })
  const own = [`log.dirs=${folder.path}`, `listeners=PLAINTEXT://${node.bootstrapServers}`]
  expect((await check(folder.path, ...own)).stdout).toMatch(/can start once process \d+ has stopped/)
  expect(await check(folder.path, ...own, 'node.id=7')).toMatchObject(refusal(/has data of node 1, but node.id is 7/))
  const samePort = `http.port=${node.bootstrapServers.split(':').at(-1)}`
  expect(await check(folder.path, ...own, samePort)).toMatchObject(refusal(/given to two listeners/))
})

test.each([
  ['data/has-run', /Expected a path outside the data directories/],
  ['missing/has-run', /Expected a file in a directory that the node may write/],
  ['empty', /Rookery did not write that file/],
  ['has-run', /says that this node has run before/],
])('start --check refuses the mark file %s, as a start does', async (path, message) => {
  await using folder = await temporaryFolder()
  writeFileSync(join(folder.path, 'empty'), '')
  writeFileSync(join(folder.path, 'has-run'), 'cluster.id=AAAAAAAAAAAAAAAAAAAAAQ\n')
  expect(await check(folder.path, 'log.dirs=data', `node.mark.file=${path}`)).toMatchObject(refusal(message))
})
