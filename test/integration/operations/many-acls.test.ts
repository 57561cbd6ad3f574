/** A cluster holds far more ACLs than one request may change. */
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Cluster } from '../../../src/client/engine/index.ts'
import { maxRecordsPerRequest } from '../../../src/control-plane/controller/decision.ts'
import { chunksOf } from '../../../src/foundation/base/index.ts'
import { apis, ErrorCode } from '../../../src/foundation/protocol/index.ts'
import { type Broker, startBroker } from '../../../src/index.ts'
import { connect } from '../../support/clients/kafka-connection.ts'
import { range } from '../../support/clients/state-makers.ts'
import { rookeryInProcess, succeeds } from '../../support/in-process/rookery-in-process.ts'
import { creationOf, standardAuthorizer } from '../../support/security/acls.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

async function startCluster(topics: readonly string[] = []) {
  const broker = await startBroker({ topics, config: { ...standardAuthorizer, 'super.users': 'User:ANONYMOUS' } })
  onTestFinished(() => broker.stop())
  const on = ['-b', broker.bootstrapServers]
  return { broker, on, acls: async () => JSON.parse(await succeeds('acls', 'list', '--json', ...on)) }
}

/** A blank and a host may follow a group's id. */
async function startSource(groupIds: readonly string[]) {
  const source = await startCluster(['orders'])
  const client = await connect(source.broker.bootstrapServers, 60_000)
  onTestFinished(() => client.close())
  for (const part of chunksOf(groupIds, 200)) {
    const creations = part.map((groupId) => creationOf(`allow app read group ${groupId}`))
    const { results } = await client.request(apis.CreateAcls, 3, { creations })
    expect(results.filter(({ errorCode }) => errorCode !== ErrorCode.NONE)).toEqual([])
  }
  return source
}

const manyIds = range(maxRecordsPerRequest + 1).map((i) => `billing-${i}`)

async function expectRestored(groupIds: readonly string[]) {
  await using folder = await temporaryFolder()
  const [source, target] = [await startSource(groupIds), await startCluster()]
  const backup = join(folder.path, 'backup')
  await succeeds('backup', '--to', backup, ...source.on)
  await succeeds('restore', '--from', backup, ...target.on)
  expect(await target.acls()).toEqual(await source.acls())
}

test('a restore brings back over 10,000 ACLs', () => expectRestored(manyIds))

test('a restore brings back hundreds of ACLs with very long names', { tags: 'long' }, () =>
  expectRestored(range(300).map((i) => `${i}`.padStart(15_900, 'x'))),
)

test('a mirror copies over 10,000 ACLs, and one command deletes them', async () => {
  const [source, target] = [await startSource(manyIds), await startCluster()]
  await succeeds('mirror', 'copy', '--acls', '--from', source.broker.bootstrapServers, ...target.on)
  expect(await target.acls()).toEqual(await source.acls())
  expect(await succeeds('acls', 'delete', '--user', 'app', '--yes', ...target.on)).toContain('ACLs deleted')
  expect(await target.acls()).toEqual([])
})

test('a reset removes over 10,000 ACLs', { tags: 'long' }, async () => {
  const { broker, acls } = await startSource(manyIds)
  await broker.reset()
  expect(await acls()).toEqual([])
})

test('one command deletes over 10,000 ACLs if each resource has many hosts', { tags: 'long' }, async () => {
  const { on, acls } = await startSource(range(12_000).map((i) => `billing-${i % 200} 127.0.0.${Math.floor(i / 200)}`))
  await succeeds('acls', 'delete', '--user', 'app', '--yes', ...on)
  expect(await acls()).toEqual([])
})

/** `ordinal` counts the requests of the next command, from 1. */
function disconnectAtDeletion(broker: Broker, ordinal: number) {
  const { forChange } = Cluster.prototype
  const spy = vi.spyOn(Cluster.prototype, 'forChange').mockImplementation(function (this: Cluster) {
    if (spy.mock.calls.length === ordinal) broker.faults.disconnect({ api: 'DeleteAcls' })
    return forChange.call(this)
  })
  onTestFinished(() => spy.mockRestore())
}

const hosts = range(250).map((i) => `127.0.0.${i}`)
const forHosts = `--group billing --operation Read ${hosts.map((host) => `--allow-host ${host}`).join(' ')}`

test.each([
  ['acls delete', '--user app --yes', manyIds],
  ['kafka-acls --remove', `--allow-principal User:app --force ${forHosts}`, hosts.map((host) => `billing ${host}`)],
])('if %s fails halfway, it says how many ACLs are gone', async (command, flags, groupIds) => {
  const { broker, acls } = await startSource(groupIds)
  disconnectAtDeletion(broker, 3)
  const failed = await rookeryInProcess(
    ...`${command} ${flags} --bootstrap-server ${broker.bootstrapServers}`.split(' '),
  )
  expect(failed).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Deleted at least 200 ACLs'),
  })
  expect(await acls()).toHaveLength(groupIds.length - 200)
})

test('if a request is refused halfway, the command says how many ACLs are gone', { tags: 'long' }, async () => {
  const ids = range(10_500).map((i) => `billing 127.0.${i >> 8}.${i & 255}`)
  const { on, acls } = await startSource(ids)
  const { stderr } = await rookeryInProcess('acls', 'delete', '--user', 'app', '--yes', ...on)
  expect(stderr).toContain(`Deleted at least ${ids.length - (await acls()).length} ACLs`)
})

test('if kafka-acls --remove fails for its second resource, it counts the ACLs of the first', async () => {
  const { broker, acls } = await startSource(['billing', 'shipping'])
  disconnectAtDeletion(broker, 2)
  const remove = `kafka-acls --remove --force --group billing --group shipping --bootstrap-server ${broker.bootstrapServers}`
  expect((await rookeryInProcess(...remove.split(' '))).stderr).toContain('Deleted at least 1 ACL.')
  expect(await acls()).toHaveLength(1)
})
