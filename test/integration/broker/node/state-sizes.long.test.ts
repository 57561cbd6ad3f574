import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import type { KafkaClient } from '../../../../src/foundation/network/index.ts'
import * as make from '../../../support/clients/state-makers.ts'
import { until } from '../../../support/condition.ts'
import { readHeap } from '../../../support/processes/heap-probe.ts'
import { MeasuredBroker } from '../../../support/processes/measured-broker.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const { randomName, range, surely } = make

interface Kind {
  /** The beginning of its row in the manual. */
  readonly row: string
  /** The beginning of its row in the sizing table, if it has one. */
  readonly sizingRow?: string
  readonly count: number
  /** Runs before each measurement. */
  readonly settle?: (broker: MeasuredBroker) => Promise<void>
  /** Adds the units with these ids. */
  readonly add: (broker: MeasuredBroker, ids: readonly number[]) => Promise<unknown>
}

const each =
  (one: (client: KafkaClient, name: string) => Promise<number>): Kind['add'] =>
  (broker, ids) =>
    broker.makeMany(ids.length, (client, i) => one(client, randomName(ids[i]!)))
const together =
  (many: (client: KafkaClient, names: readonly string[]) => Promise<number>): Kind['add'] =>
  ({ client }, ids) =>
    inParts(ids, (part) => many(client, part.map(randomName)))

async function inParts(ids: readonly number[], send: (part: readonly number[]) => Promise<number>): Promise<void> {
  for (let at = 0; at < ids.length; at += 500) await surely(() => send(ids.slice(at, at + 500)))
}

/** Empties the cache of parsed schemas. It also ends the work in progress, whose megabytes would hide a small unit's size. */
async function restart(broker: MeasuredBroker): Promise<void> {
  await broker.launch(512)
  await broker.registry.call('GET /subjects')
  await surely(() => make.commit(broker.client, 'any'))
  await surely(() => make.initTransactional(broker.client, 'any'))
}

const kinds: readonly Kind[] = [
  {
    row: 'Classic group without members',
    sizingRow: 'Empty groups',
    count: 16_000,
    settle: restart,
    add: each((client, name) => make.commit(client, name, 6)),
  },
  {
    row: 'Classic group with one member',
    sizingRow: 'Groups with one member',
    count: 3000,
    add: each(make.joinClassic),
  },
  { row: 'Consumer group with one member', count: 3000, add: each(make.joinConsumer) },
  { row: 'Share group with one member', count: 2000, add: each(make.joinShare) },
  {
    row: 'Transactional id',
    sizingRow: 'Transactional ids',
    count: 32_000,
    settle: restart,
    add: each(make.initTransactional),
  },
  {
    row: 'ACL',
    sizingRow: 'ACLs',
    count: 30_000,
    add: ({ client }, ids) => inParts(ids, (part) => make.createAcls(client, part)),
  },
  { row: 'Topic', sizingRow: 'Partition replicas', count: 1000, add: together(make.createTopics) },
  { row: 'SCRAM user', count: 15_000, add: together(make.createUsers) },
  { row: 'Quota', count: 15_000, add: together(make.setQuotas) },
  { row: 'Settings of a group', count: 15_000, add: together(make.setGroupSettings) },
  {
    row: 'Schema version',
    sizingRow: 'Schema versions',
    count: 2000,
    settle: restart,
    add: ({ registry }, ids) =>
      make.makeMany(ids.length, 8, (i) => registry.register(`topic-${ids[i]}-value`, make.schemaOf(ids[i]!, 1000))),
  },
]

const fewPartitions = { 'offsets.topic.num.partitions': 2, 'transaction.state.log.num.partitions': 2 }
/** The budget of a heap of 512 MB, of which an empty node takes 28. */
const budgetBytes = 0.7 * (512 - 28) * 2 ** 20

/** The number at the beginning of the row's second column. */
function documentedIn(page: string, row: string): number {
  const text = readFileSync(new URL(`../../../../docs/${page}`, import.meta.url), 'utf8')
  return Number(new RegExp(`^\\| ${row}[^|]*\\| ([\\d,]+)`, 'm').exec(text)?.[1]?.replaceAll(',', ''))
}

test.for(kinds)(
  '$row: the estimate and the manual are near the real size',
  { timeout: 1_800_000 },
  async ({ row, sizingRow, count, settle, add }, { annotate }) => {
    await using folder = await temporaryFolder()
    // A single node on loopback has a grace period by default, whose memory lies outside the budget.
    const settings = { ...fewPartitions, 'group.disconnected.member.grace.ms': -1 }
    await using broker = await MeasuredBroker.start(folder.path, 512, settings)
    const estimate = async () => (await broker.scrape()).sum('rookery_state_bytes')
    const measure = async () => {
      await settle?.(broker)
      // Share partitions get their state after the response.
      let last = -1
      const isSteady = async () => {
        const previous = last
        last = await estimate()
        return last === previous
      }
      await until(isSteady, 'the state is complete', 60_000, 500)
      return { real: (await readHeap(broker.process)).liveBytes, estimated: last }
    }
    // The first units also load code and fill caches.
    await add(broker, range(count / 2))
    const before = await measure()
    await add(broker, range(count, count / 2))
    const after = await measure()
    const [real, estimated] = [(after.real - before.real) / count, (after.estimated - before.estimated) / count]
    const documented = documentedIn('internals/bounds.md', row)
    const sizes = `real ${Math.round(real)}, estimated ${Math.round(estimated)}, documented ${documented}`
    await annotate(sizes)
    for (const ratio of [estimated / real, documented / real]) expect(Math.abs(ratio - 1), sizes).toBeLessThan(0.2)
    if (sizingRow === undefined) return
    const sizedBytes = documentedIn('reference/memory.md', sizingRow) * real
    expect(Math.abs(sizedBytes / budgetBytes - 1), `the sizing table, with ${sizes}`).toBeLessThan(0.2)
  },
)

test('the connection of a member takes the documented bytes, up to 8 MiB for all members', {
  timeout: 1_800_000,
}, async () => {
  const growthWith = async (graceMs: number) => {
    await using folder = await temporaryFolder()
    const settings = { ...fewPartitions, 'group.disconnected.member.grace.ms': graceMs }
    await using broker = await MeasuredBroker.start(folder.path, 512, settings)
    const liveBytesAfter = async (ids: number[]) => {
      await each(make.joinClassic)(broker, ids)
      return (await readHeap(broker.process)).liveBytes
    }
    const [first, few] = [await liveBytesAfter(range(500)), await liveBytesAfter(range(4000, 500))]
    return { few: few - first, many: (await liveBytesAfter(range(15_000, 4500))) - first }
  }
  // One measurement varies by a tenth, and by more now and then.
  const extras: { few: number; many: number }[] = []
  for (const _ of range(5)) {
    const [watched, plain] = [await growthWith(2000), await growthWith(-1)]
    extras.push({ few: watched.few - plain.few, many: watched.many - plain.many })
  }
  const medianOf = (size: 'few' | 'many') => extras.map((extra) => extra[size]).sort((a, b) => a - b)[2]!
  const documented = documentedIn('internals/bounds.md', 'Connection of a member')
  expect(Math.abs(medianOf('few') / 4000 / documented - 1)).toBeLessThan(0.2)
  expect(medianOf('many')).toBeLessThan(1.2 * 8 * 2 ** 20)
})
