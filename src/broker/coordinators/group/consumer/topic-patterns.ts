import { LRUCache } from 'lru-cache'
import { mapEntryBytes, stringBytes } from '../../../../foundation/base/index.ts'
import type { HeapAccount } from '../../../../foundation/platform/index.ts'
import { nextTurn, type Time } from '../../../../foundation/platform/index.ts'
import { type ClientPattern, compilePattern } from '../client-pattern.ts'
import type { GroupTopics } from '../context.ts'
import { isSameList } from './partitions.ts'

/** With its repetitions written out. A pattern is matched against every new topic for as long as a member has it. */
const maxPatternSize = 4000
/** The longest that matching holds the event loop, give or take one name. */
const sliceMs = 4
/** A pattern that no heartbeat has asked for in this time is dropped. */
const keptMs = 5 * 60_000
/**
 * The heap for compiled patterns, and again for their results. The least recently used ones go first, so a member that keeps
 * changing its pattern cannot fill the heap. A pattern that was dropped is compiled or matched again when it is needed.
 */
export const maxPatternCacheBytes = 16 * 1024 * 1024
/** An entry without its pattern and its names. */
const entryBytes = 300

interface Entry {
  readonly pattern: string
  /** The topics that `names` was computed from. A change of the topics costs only its new names. */
  topics: GroupTopics | undefined
  names: readonly string[] | undefined
  refresh: Promise<void> | undefined
  usedAtMs: number
}

/** Matches the members' patterns against whole topic names, in slices of the event loop. */
export class TopicPatterns {
  readonly #topics: () => GroupTopics
  readonly #time: Time
  readonly #entries = new LRUCache<string, Entry>({ maxSize: maxPatternCacheBytes, sizeCalculation: sizeOf })
  readonly #programs = new LRUCache<string, ClientPattern>({
    maxSize: maxPatternCacheBytes,
    sizeCalculation: ({ sizeBytes }) => sizeBytes,
  })
  /** Patterns of loaded members that are being compiled, or that cannot be. */
  readonly #attempted = new Set<string>()
  readonly #account: HeapAccount | undefined
  #reportedBytes = 0
  #isSweepDue = false

  constructor(topics: () => GroupTopics, time: Time, account?: HeapAccount) {
    this.#account = account
    this.#topics = topics
    this.#time = time
  }

  /** Compiles and matches a pattern. Returns the reason if it is invalid. */
  async prepare(pattern: string): Promise<string | undefined> {
    let entry = this.#entries.get(pattern)
    if (entry === undefined) {
      const program = await this.#compile(pattern)
      if (typeof program === 'string') return program
      const fresh = { pattern, topics: undefined, names: undefined, refresh: undefined, usedAtMs: 0 }
      entry = this.#entries.get(pattern) ?? this.#keep(fresh)
    }
    await this.#use(entry)
    return undefined
  }

  /**
   * The sorted names that match. The array is the same while the result is. It may be that of earlier topics, or undefined,
   * while the work continues in later turns.
   */
  matching(pattern: string): readonly string[] | undefined {
    const entry = this.#entries.get(pattern)
    if (entry !== undefined) {
      void this.#use(entry)
    } else if (!this.#attempted.has(pattern)) {
      this.#attempted.add(pattern)
      void this.prepare(pattern).then((problem) => problem === undefined && this.#attempted.delete(pattern))
    }
    return entry?.names
  }

  async #compile(pattern: string): Promise<ClientPattern | string> {
    // Folding the case of a wide range takes 10 ms. Topic names are ASCII, so nothing is lost.
    if (/\(\?[a-zA-Z]*i/.test(pattern) && /\\x\{|[^ -~]/.test(pattern))
      return 'it ignores case and has characters outside ASCII'
    const program = await compilePattern(pattern, maxPatternSize)
    if (typeof program !== 'string') this.#programs.set(pattern, program)
    return program
  }

  #use(entry: Entry): Promise<void> | undefined {
    entry.usedAtMs = this.#time.clock.monotonic()
    if (entry.refresh === undefined && entry.topics !== this.#topics()) {
      entry.refresh = this.#refresh(entry).finally(() => {
        entry.refresh = undefined
      })
    }
    return entry.refresh
  }

  /** The first slice runs at once, so that the heartbeat that notices a new topic usually gets it. */
  async #refresh(entry: Entry): Promise<void> {
    const { clock, timers } = this.#time
    // The pattern has an entry, so it has compiled before.
    const program = this.#programs.get(entry.pattern) ?? ((await this.#compile(entry.pattern)) as ClientPattern)
    const topics = this.#topics()
    const matched = new Set(entry.names)
    const names: string[] = []
    let count = 0
    let endMs = clock.monotonic() + sliceMs
    for (const { name } of topics.all()) {
      const isKnown = entry.topics?.byName(name) !== undefined
      if (isKnown ? matched.has(name) : program.matches(name)) names.push(name)
      if ((isKnown && ++count % 256 !== 0) || clock.monotonic() < endMs) continue
      await nextTurn(timers)
      endMs = clock.monotonic() + sliceMs
    }
    names.sort()
    entry.topics = topics
    if (entry.names === undefined || !isSameList(entry.names, names)) entry.names = names
    this.#keep(entry)
  }

  /** Stores an entry with its present size. */
  #keep(entry: Entry): Entry {
    // The cache measures an object only when it is new.
    this.#entries.delete(entry.pattern)
    this.#entries.set(entry.pattern, entry)
    this.#report()
    this.#sweepLater()
    return entry
  }

  #report(): void {
    const sizeBytes = this.#entries.calculatedSize + this.#programs.calculatedSize
    this.#account?.add(sizeBytes - this.#reportedBytes)
    this.#reportedBytes = sizeBytes
  }

  #sweepLater(): void {
    if (this.#isSweepDue) return
    this.#isSweepDue = true
    this.#time.timers.set(keptMs, () => {
      this.#isSweepDue = false
      const nowMs = this.#time.clock.monotonic()
      for (const { pattern, usedAtMs, refresh } of [...this.#entries.values()]) {
        if (nowMs - usedAtMs >= keptMs && refresh === undefined) this.#entries.delete(pattern)
      }
      for (const pattern of [...this.#programs.keys()]) if (!this.#entries.has(pattern)) this.#programs.delete(pattern)
      this.#report()
      if (this.#entries.size > 0) this.#sweepLater()
    })
  }
}

/** The names themselves belong to the metadata. */
function sizeOf({ pattern, names = [] }: Entry): number {
  return entryBytes + mapEntryBytes + stringBytes(pattern) + 8 * names.length
}
