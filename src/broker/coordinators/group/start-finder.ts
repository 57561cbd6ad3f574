import { partitionName } from '../../../foundation/base/index.ts'
import { nextTurn, Pacer, type Time, type Timer } from '../../../foundation/platform/index.ts'
import { alwaysMayBeStale, type CoordinatorRuntime } from '../runtime/index.ts'
import { Effects, type GroupTimer } from './effects.ts'
import type { GroupMachine } from './group-machine.ts'
import type { GroupRecord } from './records.ts'
import type { EndOffsets } from './share/types.ts'
import type { StartQuestion } from './start-rules.ts'

type Runtime = CoordinatorRuntime<GroupMachine, GroupRecord, GroupTimer>

const groupsPerStep = 200
/** First and maximum delay before a leader is asked again. A topic that a client has just created has none at first. */
const firstRetryMs = 20
const lastRetryMs = 30_000

/** Runs `StartRules` for groups that are loaded or read new topics, and asks the partitions' leaders. No request waits for it. */
export class StartFinder {
  readonly #runtime: Runtime
  readonly #time: Time
  readonly #endOffsets: EndOffsets | undefined
  /** All partitions may be loaded at once, so they take turns. */
  readonly #pacer: Pacer
  /** The ids of the groups to look at in the next turn, by partition of `__consumer_offsets`. */
  readonly #due = new Map<number, Set<string>>()
  readonly #retries = new Set<Timer>()

  constructor(runtime: Runtime, time: Time, endOffsets: EndOffsets | undefined) {
    this.#runtime = runtime
    this.#time = time
    this.#endOffsets = endOffsets
    this.#pacer = new Pacer(time)
  }

  onLoaded(partition: number): void {
    const groups = Iterator.from(this.#runtime.machineOf(partition)?.groups ?? [])
    void this.#begin(
      partition,
      groups.map(({ groupId }) => groupId),
    )
  }

  onWritten(records: readonly GroupRecord[], partition: number): void {
    const { starts } = this.#runtime.machineOf(partition)!
    for (const record of records) if (starts.isDueAfter(record)) this.#addDue(partition, record.groupId)
  }

  stop(): void {
    for (const retry of this.#retries) retry.cancel()
  }

  #addDue(partition: number, groupId: string): void {
    const due = this.#due.getOrInsertComputed(partition, () => new Set())
    if (due.size === 0) {
      void nextTurn(this.#time.timers).then(() => {
        this.#due.delete(partition)
        return this.#begin(partition, due.values())
      })
    }
    due.add(groupId)
  }

  async #begin(partition: number, groupIds: IteratorObject<string>): Promise<void> {
    const machine = this.#runtime.machineOf(partition)
    for (let isDone = false; !isDone && machine !== undefined && machine === this.#runtime.machineOf(partition);) {
      const questions = this.#decide(partition, (machine, effects) => {
        const asked: StartQuestion[] = []
        for (let i = 0; i < groupsPerStep && !isDone; i++) {
          const next = groupIds.next()
          if (next.done === true) isDone = true
          else for (const question of machine.starts.begin(next.value, effects)) asked.push(question)
        }
        return asked
      })
      void this.#ask(partition, questions, firstRetryMs)
      if (!isDone) await this.#pacer.nextTurn()
    }
  }

  async #ask(partition: number, questions: readonly StartQuestion[], retryMs: number): Promise<void> {
    if (questions.length === 0 || this.#endOffsets === undefined) return
    const asked = new Map(
      questions.flatMap(({ topic: { topicId }, partitions }) =>
        partitions.map((partition) => [partitionName(topicId, partition), { topicId, partition }] as const),
      ),
    )
    const results = await this.#endOffsets([...asked.values()])
    const ends = new Map(asked.keys().map((name, i) => [name, results[i]!.ok ? results[i]!.offset : undefined]))
    const left = this.#decide(partition, (machine, effects) =>
      questions.flatMap((question) => {
        const endingAt = (offset: number | undefined) =>
          question.partitions.filter((each) => ends.get(partitionName(question.topic.topicId, each)) === offset)
        const partitions = endingAt(undefined)
        const isWanted = machine.starts.addEmpty(question, endingAt(0), effects)
        return isWanted && partitions.length > 0 ? [{ ...question, partitions }] : []
      }),
    )
    if (left.length === 0) return
    const retry = this.#time.timers.set(retryMs, () => {
      this.#retries.delete(retry)
      void this.#ask(partition, left, Math.min(2 * retryMs, lastRetryMs))
    })
    this.#retries.add(retry)
  }

  /** Returns at once. If the append is refused, the start stays in memory, and the group's next commit stores it. */
  #decide(partition: number, decide: (machine: GroupMachine, effects: Effects) => StartQuestion[]): StartQuestion[] {
    let questions: StartQuestion[] = []
    void this.#runtime.run<void>(
      partition,
      null,
      (machine, now, ticket) => {
        const effects = new Effects(now)
        questions = decide(machine, effects)
        return effects.respond(ticket, undefined)
      },
      alwaysMayBeStale,
    )
    return questions
  }
}
