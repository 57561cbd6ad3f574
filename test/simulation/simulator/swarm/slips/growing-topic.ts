/**
 * An operator adds a partition under a group whose client starts at `latest`, and replaces the topic's settings as kafkajs does.
 * The group must be at offset 0 there, also after its coordinator has moved, and the topic must keep its longer retention.
 */
import { apis, ErrorCode, resourceTypes } from '../../../../../src/foundation/protocol/index.ts'
import { PropertyViolation } from '../../checkers/checker.ts'
import type { OwnFault } from '../../cluster/nemesis.ts'
import { createTopic, deleteTopic } from '../../node/admin.ts'
import { Client } from '../../node/client.ts'
import type { Subject } from '../../node/world.ts'

export const growingTopic: OwnFault = async (nemesis) => {
  const { world } = nemesis
  if (world.scenario.isVolatile || world.watch.hasDamage || !(await nemesis.untilSpare(nemesis.victim))) return
  const client = new Client(world, 'growing-admin', 1000)
  const name = `growing${nemesis.faults}`
  const group = { group: name }
  const until = async (subject: Subject, isDone: () => Promise<boolean>) => {
    for (; !(await isDone()); await client.sleep(50)) client.onRefused(subject)
  }
  const plan = { name, partitionCount: 1, isDurable: true, hasRetention: false, isCompacted: false }
  const { topicId } = await createTopic(client, { ...plan, configs: { 'retention.ms': '-1' } })
  const partitionCount = () => world.watch.newest!.topics.byName(name)?.partitions.length

  await until(group, async () => {
    const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset: 0, committedMetadata: '' }] }]
    const response = await client.request(apis.OffsetCommit, 8, { groupId: name, memberId: '', topics }, group)
    return response?.topics[0]?.partitions[0]?.errorCode === ErrorCode.NONE
  })
  nemesis.tell(`${name} gets a second partition, and its settings are replaced`)
  await until('anything', async () => {
    const topics = [{ name, count: 2, assignments: null }]
    await client.request(apis.CreatePartitions, 3, { topics, timeoutMs: 500, validateOnly: false })
    return partitionCount() === 2
  })
  await until('anything', async () => {
    const configs = [{ name: 'max.message.bytes', value: '20000' }]
    const resources = [{ resourceType: resourceTypes.topic, resourceName: name, configs }]
    const response = await client.request(apis.AlterConfigs, 2, { resources, validateOnly: false })
    return response?.responses[0]?.errorCode === ErrorCode.NONE
  })
  if (nemesis.chance(0.5)) await nemesis.restart(nemesis.victim)
  await until(group, async () => {
    const topics = [{ name, partitionIndexes: [1] }]
    const response = await client.request(apis.OffsetFetch, 7, { groupId: name, topics }, group)
    const found = response?.errorCode === ErrorCode.NONE ? response.topics[0]?.partitions[0] : undefined
    if (found?.errorCode !== ErrorCode.NONE) return false
    if (found.committedOffset === 0) return true
    throw new PropertyViolation('a group reads an added partition whole', `${name}-1 has ${found.committedOffset}`)
  })
  if (world.watch.newest!.configs.of('topic', name).get('retention.ms') !== '-1')
    throw new PropertyViolation('an omission deletes nothing', `${name} has lost retention.ms=-1`)
  await deleteTopic(client, topicId)
  await nemesis.untilWhole()
}
