import { expect, test } from 'vitest'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { onStage, type Stage } from './stage.ts'

test.each([
  [9, 'UNKNOWN_TOPIC_OR_PARTITION'],
  [13, 'UNKNOWN_TOPIC_ID'],
])(
  'in Produce %i, a second batch does not overtake a first one that got %s, unless that never returns',
  (version, refusal) =>
    onStage({ voterIds: [4] }, async (s) => {
      const [at, retrying, resigned] = [await s.connect(1), await s.newProducer(), await s.newProducer()]
      s.network.delay('n4', 'n1', 100)
      await s.create('t', [1, 2, 3], {}, { at: 2, waitMs: 0 })
      const send = (baseSequence: number, producer = retrying) =>
        s.produce('t', 'abcd'[baseSequence]!, { at, producer, baseSequence, version })
      expect([await send(0), await send(2, resigned)]).toEqual([refusal, refusal])
      await s.wait(500)
      expect([await send(1), await send(0), await send(1)]).toEqual(['NOT_ENOUGH_REPLICAS', 'NONE', 'NONE'])
      while ((await send(3, resigned)) !== 'NONE') await s.wait(10_000)
      expect(await s.stored(1, 't')).toBe('a b d')
    }),
)

test('a second batch does not overtake a first one that is too large, and that its producer will divide', () =>
  onStage({ brokerIds: [1] }, async (s) => {
    const [producer, resigned] = [await s.newProducer(), await s.newProducer()]
    await s.create('t', [1], { 'max.message.bytes': '200' })
    const [a, b] = ['a'.repeat(80), 'b'.repeat(80)]
    const send = (words: string, baseSequence: number) => s.produce('t', words, { producer, baseSequence })
    expect([await send(`${a} ${b}`, 0), await send('c', 2)]).toEqual(['MESSAGE_TOO_LARGE', 'NOT_ENOUGH_REPLICAS'])
    expect([await send(a, 0), await send(b, 1), await send('c', 2)]).toEqual(['NONE', 'NONE', 'NONE'])
    // A single record cannot be divided, so nothing waits for it.
    expect(await s.produce('t', 'd'.repeat(300), { producer: resigned })).toBe('MESSAGE_TOO_LARGE')
    await s.write('t', 'e', { producer: resigned, baseSequence: 1 })
    expect(await s.stored(1, 't')).toBe(`${a} ${b} c e`)
  }))

test('the batches behind a first one that is too large are stored in order at their retry, if its producer gives it up', () =>
  onStage({ brokerIds: [1] }, async (s) => {
    const producer = await s.newProducer()
    await s.create('t', [1], { 'max.message.bytes': '200' })
    const large = `${'a'.repeat(80)} ${'b'.repeat(80)}`
    const batches = { 0: large, 2: large, 4: 'c', 5: 'd' }
    const send = async (...sequences: (keyof typeof batches)[]) => {
      const errors: string[] = []
      for (const baseSequence of sequences)
        errors.push(await s.produce('t', batches[baseSequence], { producer, baseSequence }))
      return errors
    }
    const [tooLarge, retry] = ['MESSAGE_TOO_LARGE', 'NOT_ENOUGH_REPLICAS']
    expect(await send(0, 2, 4, 5)).toEqual([tooLarge, tooLarge, retry, retry])
    // The responses were lost, so the producer has not given up anything yet.
    expect(await send(0, 2, 4, 5)).toEqual([tooLarge, tooLarge, retry, retry])
    expect(await send(5, 4, 5)).toEqual([retry, 'NONE', 'NONE'])
    expect(await s.stored(1, 't')).toBe('c d')
  }))

test('a new batch does not overtake a refused one that sleeps in a long backoff', () =>
  onStage({ voterIds: [4] }, async (s) => {
    const [at, producer] = [await s.connect(1), await s.newProducer()]
    s.network.delay('n4', 'n1', 100)
    await s.create('t', [1, 2, 3], {}, { at: 2, waitMs: 0 })
    const send = (baseSequence: number) => s.produce('t', 'ab'[baseSequence]!, { at, producer, baseSequence })
    expect(await send(0)).toBe('UNKNOWN_TOPIC_OR_PARTITION')
    await s.wait(5000)
    expect([await send(1), await send(1)]).toEqual(['NOT_ENOUGH_REPLICAS', 'NOT_ENOUGH_REPLICAS'])
    expect([await send(0), await send(1)]).toEqual(['NONE', 'NONE'])
    expect(await s.stored(1, 't')).toBe('a b')
  }))

test.each([1, 3])('with %i threads, no batch waits for a refused one that another leader has taken', (threadCount) =>
  onStage({ voterIds: [4], threadCount }, async (s) => {
    const [at, producer] = [await s.connect(1), await s.newProducer()]
    s.network.delay('n4', 'n1', 100)
    // The topics are on different threads.
    for (const topic of ['t', 'u', 'v']) {
      await s.create(topic, [1, 2, 3], {}, { at: 2, waitMs: 0 })
      const second = () => s.produce(topic, 'b', { at, producer, baseSequence: 1, version: 13 })
      expect(await s.produce(topic, 'a', { at, producer, version: 13 })).toBe('UNKNOWN_TOPIC_ID')
      await s.wait(500)
      expect(await second()).toBe('NOT_ENOUGH_REPLICAS')
      await s.elect(topic, 2)
      await s.write(topic, 'a', { producer, version: 13 })
      await s.elect(topic, 1)
      expect(await second()).toBe('NONE')
    }
  }),
)

test('a producer with old timestamps expires only once it has been idle for the retry window', () =>
  onStage(
    {
      brokerIds: [1],
      settings: ['producer.id.expiration.check.interval.ms=1000', 'producer.id.retry.window.ms=20000'],
    },
    async (s) => {
      await s.create('t', [1])
      const batch = { producer: await s.newProducer(), timestamp: s.platform.clock.now() - 2 * 86_400_000 }
      await s.wait(30_000)
      await s.write('t', 'a', batch)
      await s.wait(15_000)
      await s.write('t', 'a', batch)
      expect(await s.stored(1, 't')).toBe('a')
      await s.wait(10_000)
      expect([...s.log(1, 't').activeProducers()]).toEqual([])
    },
  ))

async function dieWithUncopiedTail(s: Stage) {
  await s.write('t', 'price')
  s.cutOff(1)
  await s.produce('t', 'phantom', { timeoutMs: 100 })
  s.cluster.kill([1])
  await s.wait(6000)
  s.network.healAll()
}

test('a replica drops an uncommitted tail that its leader knows only as a gap of compaction', () =>
  onStage({ brokerIds: [1, 2, 3, 4], voterIds: [5], settings: ['log.cleaner.backoff.ms=1000'] }, async (s) => {
    await s.create('t', [1, 2, 3], { 'cleanup.policy': 'compact', 'segment.ms': '10000' })
    await dieWithUncopiedTail(s)
    for (const word of ['o1', 'o2']) await s.write('t', word)
    await s.wait(11_000)
    await s.write('t', 'roll')
    await s.until(async () => (await s.stored(2, 't')) === 'price o2 roll')
    await s.reassign('t', [2, 3, 4, 1])
    await s.inSync('t', 3)
    await s.elect('t', 4)
    await s.start([1])
    await s.inSync('t', 4)
    expect(await s.stored(1, 't')).toBe('price o2 roll')
  }))

test("a replica whose uncommitted tail ends at the leader's log start, inside a batch, gets in sync", () =>
  onStage({}, async (s) => {
    await s.create('t', [1, 2, 3])
    await dieWithUncopiedTail(s)
    await s.write('t', 'a b c')
    await s.ask(2, apis.DeleteRecords, 2, {
      timeoutMs: 5000,
      topics: [{ name: 't', partitions: [{ partitionIndex: 0, offset: 2 }] }],
    })
    await s.start([1])
    await s.inSync('t')
    expect(await s.stored(1, 't')).toBe('b c')
  }))

test('a replica that has missed two leaders keeps its log if the leader has its last batch', () =>
  onStage({}, async (s) => {
    await s.create('t', [1, 2, 3])
    await dieWithUncopiedTail(s)
    await s.write('t', 'a')
    await s.elect('t', 3)
    await s.start([1])
    await s.inSync('t')
    expect(await s.stored(1, 't')).toBe('price a')
    expect(JSON.stringify(s.cluster.lines)).not.toContain('copy it again')
  }))
