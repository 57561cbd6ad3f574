import { expect, test, vi } from 'vitest'
import {
  CoordinatorRuntime,
  type Leadership,
  respond,
  type StateMachine,
  type TransactionalState,
} from '../../../../../src/broker/coordinators/runtime/index.ts'
import type { ProducerEpoch, ProducerId } from '../../../../../src/foundation/base/index.ts'
import { inlineOffload, ManualTime, MemoryStore, recordingLogger } from './support.ts'

/** A list of words, all under one key. */
class Words implements StateMachine<string, never, string> {
  readonly words: string[] = []
  readonly #pending: string[] = []
  readonly transactional: TransactionalState<string> = {
    replay: (word) => void this.#pending.push(word),
    end: (_producerId, result) => {
      const ended = this.#pending.splice(0)
      if (result === 'commit') this.words.push(...ended)
      return ['key']
    },
  }
  replay = (word: string) => void this.words.push(word)
  keyOf = () => 'key'
  onLoaded = () => ({})
  onTimer = () => ({})
}

type Confirmation = { ok: true } | { ok: false; reason: 'ended' }
const producer = { producerId: 7 as ProducerId, producerEpoch: 0 as ProducerEpoch }

async function start() {
  const time = new ManualTime()
  const store = new MemoryStore()
  const tasks = new Map<string, Leadership>()
  const runtime = new CoordinatorRuntime<Words, string, never, string>({
    topic: '__words',
    store,
    clock: time,
    timers: time,
    offload: inlineOffload,
    logger: recordingLogger(),
    codec: { encode: (word) => ({ key: Buffer.from(word), value: null }), decode: String },
    createMachine: () => new Words(),
    writeTimeoutMs: 5000,
    onTask: (task, leadership) => tasks.set(task, leadership),
  })
  const lead = (leaderEpoch: number) => {
    runtime.becomeLeader(0, store.lead(0, leaderEpoch))
    return time.settle()
  }
  await lead(1)
  return {
    time,
    store,
    tasks,
    lead,
    plan: (task: string, records: string[]) =>
      runtime.run(0, 'key', (_machine, _now, ticket) => ({
        records,
        tasks: [task],
        responses: [respond(ticket, null)],
      })),
    write: (word: string, confirm = async (): Promise<Confirmation> => ({ ok: true })) =>
      runtime.runInTransaction(0, 'key', producer, confirm, (_machine, _now, ticket) => ({
        records: [word],
        responses: [respond(ticket, null)],
      })),
    end: (result: 'commit' | 'abort') =>
      runtime.endTransaction(0, { ...producer, result, coordinatorEpoch: 0, transactionVersion: 0 }),
    read: () => runtime.run(0, 'key', ({ words }, _now, ticket) => ({ responses: [respond(ticket, [...words])] })),
  }
}

test('a task starts when its records are committed, even after the answer timed out', async () => {
  const { time, store, tasks, plan, lead } = await start()
  store.commitsAtOnce = false
  const planned = plan('wrote', ['a'])
  void plan('saw', [])
  await time.advance(5000)
  expect(await planned).toEqual({ ok: false, reason: 'coordinator-not-available' })
  expect(tasks.size).toBe(0)
  store.commit()
  await time.settle()
  expect([...tasks.keys()]).toEqual(['wrote', 'saw'])
  expect(tasks.get('wrote')).toMatchObject({ leaderEpoch: 1, isActive: true })
  await lead(2)
  expect(tasks.get('wrote')?.isActive).toBe(false)
})

test('a load applies committed transactions, drops aborted ones and keeps open ones pending', async () => {
  const { write, end, read, lead } = await start()
  for (const result of ['commit', 'abort'] as const) {
    await write(result)
    await end(result)
  }
  await write('open')
  expect(await read()).toHaveProperty('value', ['commit'])
  await lead(2)
  expect(await read()).toHaveProperty('value', ['commit'])
  await end('commit')
  expect(await read()).toHaveProperty('value', ['commit', 'open'])
})

test('a marker, and a read that saw it, are answered only when the marker is committed', async () => {
  const { time, store, write, end, read } = await start()
  await write('a')
  store.commitsAtOnce = false
  const answered = vi.fn()
  for (const each of [end('commit'), read()]) void each.then(answered)
  await time.settle()
  expect(answered).not.toHaveBeenCalled()
  store.commit()
  await time.settle()
  expect(answered).toHaveBeenCalledTimes(2)
})

test.each(['marker', 'reload'])('a confirmation is asked for again if a %s came meanwhile', async (event) => {
  const { write, end, lead } = await start()
  const late = Promise.withResolvers<Confirmation>()
  const written = write(
    'a',
    vi.fn().mockReturnValueOnce(late.promise).mockResolvedValue({ ok: false, reason: 'ended' }),
  )
  await (event === 'marker' ? end('abort') : lead(2))
  late.resolve({ ok: true })
  expect(await written).toEqual({ ok: false, reason: 'ended' })
})

test('a fenced marker changes nothing', async () => {
  const { store, write, end, read } = await start()
  await write('a')
  store.refusal = 'transaction-coordinator-fenced'
  expect(await end('commit')).toEqual({ ok: false, reason: store.refusal })
  expect(await read()).toHaveProperty('value', [])
})
