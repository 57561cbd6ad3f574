/**
 * Chooses between the journal and a log's own sync. A journal entry writes its bytes twice, and an own sync costs
 * operations and processor time. So small appends go to the journal, and large ones sync their own segment.
 *
 * What counts as large depends on the disk. Say that each log has 64 KiB for a commit. While the disk keeps up, the journal
 * saves processor time. At the disk's cap on bytes, it would halve the rate.
 */
import type { DiskMeter } from './disk-meter.ts'

/** The values of `log.journal.mode`. */
type JournalMode = 'auto' | 'always' | 'never'

export const routeStates = ['usual', 'short-of-bytes', 'short-of-space', 'always', 'never'] as const

type RouteState = (typeof routeStates)[number]

/** A log with this many new bytes syncs its own segment. */
const usualOwnSyncBytes = 512 * 1024
/** The same on a disk at its limit. A sync writes a partial page again, and the file system's own log, so a smaller one saves nothing. */
const limitOwnSyncBytes = 32 * 1024
/** Up to this many logs can sync their own segments side by side about as fast as one commit. */
const fewLogs = 32

export class CommitRoute {
  readonly mode: JournalMode
  /** Set by the journal, which takes no entries while the disk has little free space. */
  isShortOfSpace: boolean = false
  readonly #directSyncBytes: number
  readonly #meter: Pick<DiskMeter, 'wasLimitLately'>

  /** `directSyncBytes` is that of `JournalLimits`. */
  constructor(mode: JournalMode, directSyncBytes: number, meter: Pick<DiskMeter, 'wasLimitLately'>) {
    this.mode = mode
    this.#directSyncBytes = directSyncBytes
    this.#meter = meter
  }

  get state(): RouteState {
    if (this.isShortOfSpace) return 'short-of-space'
    if (this.mode !== 'auto') return this.mode
    return this.#meter.wasLimitLately ? 'short-of-bytes' : 'usual'
  }

  /** True if a log with `newBytes` should sync its own segment, while `logCount` logs wait for a commit. */
  choosesOwnSync(newBytes: number, recentSyncBytes: number, hasBytesBehind: boolean, logCount: number): boolean {
    if (this.mode === 'always') return newBytes >= Math.min(usualOwnSyncBytes, 8 * this.#directSyncBytes)
    const ownSyncBytes = this.#meter.wasLimitLately ? limitOwnSyncBytes : usualOwnSyncBytes
    // The first batch after a large sync is seldom alone. The others gather while it is synced, but not during a quick commit.
    if (Math.max(newBytes, recentSyncBytes) >= ownSyncBytes) return true
    if (logCount > fewLogs) return newBytes >= 8 * this.#directSyncBytes
    // A sync must first write all that is behind. Appends pile up meanwhile, and would choose the next sync.
    return newBytes >= (hasBytesBehind ? 4 : 1) * this.#directSyncBytes
  }
}
