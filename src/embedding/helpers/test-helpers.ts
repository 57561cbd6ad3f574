import { invalid, knownOptions } from './arguments.ts'
import type { BrokerRecord } from './broker-record.ts'
import { type FixtureRecord, fixtureRecords } from './fixture-records.ts'
import type { ProduceOptions, RecordsOptions, TestHelpers } from './types.ts'

/** The operations behind `TestHelpers`, in this process or in another. Apart from `where`, the arguments are plain data. */
export interface HelperBackend
  extends Pick<
    TestHelpers,
    'waitForGroup' | 'waitForConsumers' | 'waitForCatchUp' | 'queue' | 'waitForQueue' | 'tier'
  > {
  produce(topic: string, records: readonly FixtureRecord[], options: ProduceOptions): Promise<BrokerRecord[]>
  records(topic: string, options: RecordsOptions): Promise<BrokerRecord[]>
  waitForRecords(topic: string, count: number, options: RecordsOptions): Promise<BrokerRecord[]>
}

/** Normalizes the user's arguments. It runs in the test's process, so warnings appear beside the test. */
export function testHelpers(bootstrapServers: string, backend: HelperBackend): TestHelpers {
  const waitForRecords: HelperBackend['waitForRecords'] = (topic, count, options) =>
    backend.waitForRecords(nameOf('topic', topic), count, options)
  return {
    bootstrapServers,
    brokers: bootstrapServers.split(','),
    produce: async (topic, records, given) => {
      const options = knownOptions('produce', given)
      return await backend.produce(nameOf('topic', topic), fixtureRecords(records, options), options)
    },
    records: async (topic, options) => await backend.records(nameOf('topic', topic), knownOptions('records', options)),
    waitForRecords: async (topic, count, given) => {
      const options = knownOptions('waitForRecords', given)
      if (typeof count !== 'function') return await waitForRecords(topic, count, options)
      if (options.where !== undefined) throw invalid('With the option where, the second argument', 'a number', count)
      return await waitForRecords(topic, 1, { ...options, where: count })
    },
    waitForGroup: async (groupId, state, options) =>
      await backend.waitForGroup(nameOf('groupId', groupId), state, knownOptions('waitForGroup', options)),
    waitForConsumers: async (groupId, options) =>
      await backend.waitForConsumers(nameOf('groupId', groupId), knownOptions('waitForConsumers', options)),
    waitForCatchUp: async (groupId, options) =>
      await backend.waitForCatchUp(nameOf('groupId', groupId), knownOptions('waitForCatchUp', options)),
    queue: async (groupId, topic, options) =>
      await backend.queue(nameOf('groupId', groupId), nameOf('topic', topic), knownOptions('queue', options)),
    waitForQueue: async (groupId, topic, options) =>
      await backend.waitForQueue(
        nameOf('groupId', groupId),
        nameOf('topic', topic),
        knownOptions('waitForQueue', options),
      ),
    tier: async (topic, options) => await backend.tier(nameOf('topic', topic), knownOptions('tier', options)),
  }
}

function nameOf(parameter: string, value: string): string {
  if (typeof value === 'string') return value
  throw invalid(parameter, 'a string', value)
}
