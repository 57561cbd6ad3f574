/** A request that waits hands out no record after its permission was revoked, or its login has expired. */
import { describe, expect, test } from 'vitest'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { startBroker } from '../../../../src/index.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { createTopics, findCoordinators, surely } from '../../../support/clients/state-makers.ts'
import { creationOf, everyAcl, standardAuthorizer } from '../../../support/security/acls.ts'
import { LoginWire } from '../../../support/security/login-wire.ts'
import { connectAs, plainModule } from '../../../support/security/logins.ts'

const longWaitMs = 100_000
const member = { groupId: 'workers', memberId: 'GlkQn2BXTxC7Jm9aWq3c5w' }

async function start(config: Record<string, string | number>) {
  const broker = await startBroker({
    config: {
      listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
      'sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.sasl_plaintext.plain.sasl.jaas.config': `${plainModule} user_app="secret" user_ops="secret";`,
      ...standardAuthorizer,
      'super.users': 'User:ops',
      ...config,
    },
  })
  const ops = await connectAs(broker.bootstrapServers, { mechanism: 'PLAIN', username: 'ops', password: 'secret' })
  await surely(() => createTopics(ops, ['jobs']))
  await findCoordinators(ops)
  const acls = ['read topic jobs', 'read group workers']
  await ops.request(apis.CreateAcls, 3, { creations: acls.map((acl) => creationOf(`allow app ${acl}`)) })
  const { topicId } = (await ops.request(apis.Metadata, 12, { topics: [{ name: 'jobs' }] })).topics[0]!
  const write = () => produceBatch(ops, 'jobs', 0, { records: [{ timestamp: 1, value: Buffer.from('secret job') }] })
  await surely(async () => {
    const topics = [{ topicName: 'jobs', partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
    const response = await ops.request(apis.AlterShareGroupOffsets, 0, { groupId: member.groupId, topics })
    return response.errorCode || response.responses[0]!.partitions[0]!.errorCode
  })
  const app = new LoginWire(Number(broker.bootstrapServers.split(':')[1]))
  const logIn = async () => (await app.handshake('PLAIN')) && (await app.authenticate('\0app\0secret'))?.errorCode
  expect(await logIn()).toBe(ErrorCode.NONE)
  // A request that needs more than one byte is not ended early as idle.
  const limits = { maxWaitMs: longWaitMs, minBytes: 2, maxBytes: 1e6 }
  const waiting = {
    async Fetch() {
      const topics = [{ topic: 'jobs', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1e6 }] }]
      return (await app.ask(apis.Fetch, 12, { ...limits, topics }))?.responses
    },
    async ShareFetch() {
      const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }]
      const body = { ...member, ...limits, shareSessionEpoch: 0, maxRecords: 1, batchSize: 1, forgottenTopicsData: [] }
      return (await app.ask(apis.ShareFetch, 1, { ...body, topics }))?.responses
    },
  }
  const revoke = (name: string) =>
    ops.request(apis.DeleteAcls, 3, { filters: [{ ...everyAcl, resourceNameFilter: name }] })
  const close = async () => {
    app[Symbol.dispose]()
    ops.close()
    await broker.stop()
  }
  return { app, ops, logIn, waiting, write, revoke, [Symbol.asyncDispose]: close }
}

function hasRecords(responses: readonly { partitions: readonly { records: Buffer | null }[] }[] | undefined): boolean {
  expect(responses, 'the connection is open').toBeDefined()
  return responses!.some(({ partitions }) => partitions.some(({ records }) => records?.includes('secret job')))
}

describe.each([
  ['Fetch', 'jobs'],
  ['ShareFetch', 'jobs'],
  ['ShareFetch', 'workers'],
] as const)('a waiting %s', (api, name) => {
  test.each([false, true])(`gets a new record unless the ACL of ${name} was deleted: %s`, async (isRevoked) => {
    await using stage = await start({})
    const response = stage.waiting[api]()
    // This change takes a sync, so the request is waiting by then.
    await stage.revoke('other')
    if (isRevoked) await stage.revoke(name)
    await stage.write()
    expect(hasRecords(await response)).toBe(!isRevoked)
  })
})

describe('at the expiry of a login', () => {
  const expiring = { 'connections.max.reauth.ms': 1000 }

  test.each(['Fetch', 'ShareFetch'] as const)(
    'a waiting %s returns empty, and the login can be renewed',
    async (api) => {
      await using stage = await start(expiring)
      expect(hasRecords(await stage.waiting[api]())).toBe(false)
      await stage.write()
      expect(await stage.logIn()).toBe(ErrorCode.NONE)
      expect(hasRecords(await stage.waiting[api]())).toBe(true)
    },
    longWaitMs / 2,
  )

  test('a waiting join finishes', async () => {
    await using stage = await start({ ...expiring, 'group.initial.rebalance.delay.ms': 1200 })
    const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }]
    const timeouts = { sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 30_000 }
    await stage.ops.request(apis.CreateAcls, 3, { creations: [creationOf('allow app read group readers')] })
    const join = { groupId: 'readers', memberId: '', protocolType: 'consumer', protocols, ...timeouts }
    expect(await stage.app.ask(apis.JoinGroup, 3, join)).toMatchObject({ errorCode: ErrorCode.NONE, generationId: 1 })
    expect(await stage.logIn()).toBe(ErrorCode.NONE)
  })
})
