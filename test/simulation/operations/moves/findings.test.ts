import { describe, expect, test } from 'vitest'
import { createAcls } from '../../../../src/client/engine/admin/acls/index.ts'
import { alterConfigs, type Cluster, deleteRecords } from '../../../../src/client/engine/index.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { createSchemaEngine } from '../../../../src/foundation/schemas/index.ts'
import { setGroupSettings } from '../../../../src/operations/copy/index.ts'
import { copyDefaults } from '../../../../src/operations/mirror/defaults.ts'
import { checkMove, defaultFindings, type Finding, mirrorStatus } from '../../../../src/operations/mirror/index.ts'
import { schemaFindings } from '../../../../src/operations/mirror/stored-schemas.ts'
import { expiredCopyFindings } from '../../../../src/operations/mirror/summary.ts'
import { readConnectStatus, toolTopicsOf } from '../../../../src/operations/mirror/tool-topics.ts'
import { outsiderCheckOf, retryRiskOf } from '../../../../src/operations/writers/index.ts'
import { bug, onMove, onSource, orders } from './move.ts'
import { mentions } from './wire.ts'

const denied = ErrorCode.CLUSTER_AUTHORIZATION_FAILED
const effectsOf = (findings: readonly Finding[]) => findings.map(({ effect }) => effect).join('\n')

// A simulation cannot wait for the import of the parser.
await createSchemaEngine({ run: async (task, input) => task.run(input) }).parse({
  source: { type: 'AVRO', text: '"int"', dependencies: [] },
  normalize: false,
  lenient: true,
})

test('the check of a move names hidden, denied and used groups, unknown settings, vendor topics and full disks', () =>
  onMove(async ({ from, to, source, clusters }) => {
    await from.create('__confluent.support')
    await from.commit('billing', 1)
    await setGroupSettings(source, 'billing', new Map([['share.auto.offset.reset', 'earliest']]))
    from.wire.edit(apis.DescribeCluster, (response) => Object.assign(response, { clusterAuthorizedOperations: 0 }))
    from.wire.edit(apis.DescribeConfigs, ({ results }) => {
      for (const each of results.flatMap(({ configs }) => configs))
        if (each.name === 'share.auto.offset.reset') each.name = 'vendor.key'
    })
    to.wire.edit(apis.DescribeGroups, ({ groups }) =>
      Object.assign(groups[0]!, { errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED }),
    )
    to.wire.edit(apis.DescribeLogDirs, ({ results }) => Object.assign(results[0]!, { usableBytes: 10 }))
    for (const groupId of ['billing', 'unrelated']) to.wire.listGroup(groupId, 'consumer')
    const effects = effectsOf((await checkMove(clusters, [])).findings)
    for (const text of [
      'sees only the groups that it may describe',
      'lacks Read on these groups in the target, so a mirror would fail: billing',
      'Group billing has had members in the target',
      'Settings of group billing that Rookery lacks: vendor.key',
      'copied only by name: __confluent.support',
      'The copies need',
    ])
      expect(effects).toContain(text)
    expect(effects).not.toContain('unrelated')
  }))

test('the status shows an unfinished promotion, an unreadable copy, a deleted topic and the lag of a group', () =>
  onMove(async ({ from, to, source, target, open }) => {
    for (const name of ['closing', 'gone']) await from.create(name)
    await from.commit('billing', 2)
    await open()
    await from.delete('gone')
    await to.set('closing', { 'mirror.state': 'closing' })
    to.wire.edit(apis.ListOffsets, ({ topics }) =>
      Object.assign(topics[0]!.partitions[0]!, { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }),
    )
    expect(await mirrorStatus(source, target, [])).toMatchObject({
      topics: [
        { name: 'closing', problems: [expect.stringContaining('is unfinished')] },
        { name: 'orders', lag: null, problems: [expect.stringContaining('rookery doctor')] },
        { name: 'gone', state: 'deleted' },
      ],
      groups: [{ groupId: 'billing', lag: 2 }],
    })
  }))

test('a copy may lack first records if it still holds retention.bytes', () =>
  onMove(async ({ from, target, clusters, open, pairs }) => {
    const { follower } = await open()
    await follower.whileRunning(() => follower.catchUp(new Map([['orders-0', 3]])))
    await deleteRecords(target, [{ ...orders, beforeOffset: 1 }], async () => [
      { topic: 'orders', lastState: 'following' },
    ])
    expect(effectsOf(await expiredCopyFindings(clusters, await pairs()))).toContain('lacks offsets 0 to 0')
    await from.set('orders', { 'retention.bytes': '100' })
    expect(await expiredCopyFindings(clusters, await pairs())).toEqual([])
  }))

describe('the defaults for topics', () => {
  const setDefault = (cluster: Cluster, key: string, value: string) =>
    alterConfigs(cluster, { kind: 'broker', name: '' }, [{ operation: 'set', key, value }], false)

  test('are not copied if they could harm other topics', () =>
    onMove(async ({ source, to, clusters, pass }) => {
      await setDefault(source, 'log.cleanup.policy', 'compact')
      await setDefault(source, 'unclean.leader.election.enable', 'true')
      await pass(50)
      to.wire.fail(apis.DescribeLogDirs, denied)
      expect((await copyDefaults(clusters, [])).sort()).toEqual([
        expect.stringContaining('cleanup.policy=compact is not copied, since this user lacks Describe'),
        expect.stringContaining(
          "unclean.leader.election.enable=true is not copied, since it must suit this cluster's replicas",
        ),
      ])
    }))

  test('count as copied only when each broker that is left has them', () =>
    onMove(async ({ source, to, clusters, pass }) => {
      const copy = async (value: string) => {
        await setDefault(source, 'log.retention.ms', value)
        await pass(50)
        return await copyDefaults(clusters, [])
      }
      to.wire.before(apis.IncrementalAlterConfigs, async () => {
        const leave = to.wire.edit(apis.Metadata, ({ brokers }) => brokers.push({ ...brokers[0]!, nodeId: 2 }))
        to.wire.before(apis.DescribeConfigs, async () => {
          leave()
          await to.cluster.refresh([])
        })
      })
      expect(await copy('700000000')).toEqual(['Copied 1 default: log.retention.ms=700000000'])
      to.wire.refuseSettings(ErrorCode.NONE)
      await expect(copy('800000000')).rejects.toThrow('Defaults of broker 1')
      to.wire.refuseSettings(denied)
      await expect(copy('800000000')).rejects.toMatchObject({ errorCode: denied })
    }))

  test("need the target's settings, and hide no bug in reading the source's", () =>
    onMove(async ({ from, to, clusters }) => {
      to.wire.fail(apis.DescribeConfigs, denied)
      await expect(copyDefaults(clusters, [])).rejects.toThrow('--defaults needs DescribeConfigs')
      from.wire.fail(apis.DescribeConfigs, bug)
      await expect(defaultFindings(clusters, [])).rejects.toBe(bug)
    }))
})

test('only the stored schemas that Rookery cannot use are problems', () =>
  onMove(async ({ from, clusters, pairs }) => {
    const keyOf = (subject: string) => JSON.stringify({ keytype: 'SCHEMA', subject, version: 1, magic: 1 })
    const sound = JSON.stringify({ subject: 'sound', version: 1, id: 1, schema: '"int"', deleted: false })
    await from.create('_schemas')
    await from.write(
      [
        [keyOf('sound'), sound],
        [keyOf('malformed'), '{'],
      ],
      '_schemas',
    )
    const problems = (await schemaFindings(clusters, await pairs())).filter(({ severity }) => severity === 'problem')
    expect(problems).toMatchObject([{ effect: expect.stringMatching(/would skip .*malformed.*, which/) }])
  }))

test("a tool's topic that may not be read is left out, and a deleted connector does not count", () =>
  onSource(async (side) => {
    await side.create('status', { 'cleanup.policy': 'compact' })
    await side.write(
      [
        ['status-connector-old', '{"worker_id":"host:1"}'],
        ['status-connector-old', null],
      ],
      'status',
    )
    const topic = await side.describe('status')
    expect(await readConnectStatus(side.cluster, topic)).toEqual({ workerIds: [], topics: [] })
    side.wire.fail(apis.Fetch, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    expect(await toolTopicsOf(side.cluster, [topic])).toEqual(new Map())
    side.wire.fail(apis.Fetch, bug)
    await expect(toolTopicsOf(side.cluster, [topic])).rejects.toBe(bug)
  }))

test('a check of writers warns of a possible schedule topic whose settings it cannot read', () =>
  onSource(
    async ({ cluster, wire }) => {
      const acl = { permission: 'allow', principal: 'User:eve', host: '*', operation: 'write' } as const
      await createAcls(cluster, [{ ...acl, resourceType: 'topic', patternType: 'literal', resourceName: 'orders' }])
      wire.edit(apis.DescribeConfigs, ({ results }, request) => {
        if (mentions('schedule.target')(request)) results[0]!.errorCode = ErrorCode.TOPIC_AUTHORIZATION_FAILED
      })
      const warnings: string[] = []
      expect(await outsiderCheckOf(cluster, (text) => warnings.push(text))('letters', 'jobs')).toBe(false)
      expect(warnings).toEqual([expect.stringContaining('cannot read the settings of orders')])
    },
    ['authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'super.users=User:ANONYMOUS'],
  ))

test('a retry of no jobs has nothing unchecked, although the ACLs cannot be read', () =>
  onSource(async ({ cluster, wire }) => {
    wire.fail(apis.DescribeAcls, denied)
    expect(await retryRiskOf(cluster, [])).toEqual({ check: 'if-present', warning: undefined })
  }))
