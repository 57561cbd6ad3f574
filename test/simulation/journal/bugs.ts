/** Planted bugs, at least one for each invariant of the journal. `plant` patches prototypes, which the test restores. */
import { vi } from 'vitest'
import { Journal } from '../../../src/log/journal/journal.ts'
import { JournalFile } from '../../../src/log/journal/journal-file.ts'
import { JournaledLog } from '../../../src/log/journal/journaled-log.ts'
import { LocalLog } from '../../../src/log/local-log.ts'
import { BufferedFile } from '../../../src/log/segments/buffered-file.ts'
import type { Segment } from '../../../src/log/segments/segment.ts'
import type { FileHandle, Files, Platform } from '../../../src/platform/index.ts'
import { overriding } from '../node/overriding.ts'
import type { JournalRun } from './run.ts'

interface JournalBug extends Pick<JournalRun, 'changes' | 'wrapPlatform'> {
  readonly property: RegExp
  plant?(): void
}

function withFiles(overrides: (files: Files) => Partial<Files>) {
  return (platform: Platform): Platform => ({
    ...platform,
    files: overriding(platform.files, overrides(platform.files)),
  })
}

/** Only the replay opens a segment asynchronously for writing. */
function inReplay(overrides: (handle: FileHandle) => Partial<FileHandle>) {
  return withFiles((files) => ({
    open: async (path, mode) => {
      const handle = await files.open(path, mode)
      return path.endsWith('.log') && mode === 'write' ? overriding(handle, overrides(handle)) : handle
    },
  }))
}

const lost = /ends at \d+, but \d+ was acknowledged/
const damaged = /is damaged at/

const withoutFences = () => void vi.spyOn(Journal.prototype, 'fence').mockResolvedValue()

export const journalBugs: Readonly<Record<string, JournalBug>> = {
  'a commit is acknowledged before its sync': {
    property: lost,
    changes: [],
    wrapPlatform: withFiles((files) => ({
      open: async (path, mode) => {
        const handle = await files.open(path, mode)
        return mode === 'direct' ? overriding(handle, { sync: async () => {} }) : handle
      },
    })),
  },
  'a commit without a sync is acknowledged while it is in memory only': {
    property: lost,
    changes: [],
    plant: () => void vi.spyOn(JournalFile.prototype, 'append').mockReturnValue(),
  },
  'the recovery point covers records that only the journal has': {
    property: damaged,
    changes: ['compact'],
    plant() {
      vi.spyOn(LocalLog.prototype, 'recoveryPoint', 'get').mockImplementation(function (this: LocalLog) {
        return this.logEndOffset
      })
    },
  },
  'an entry is acknowledged past a large append that is not synced yet': {
    property: lost,
    changes: [],
    plant() {
      const segments = new WeakMap<JournaledLog, Segment>()
      const { noteSynced, offer } = JournaledLog.prototype
      vi.spyOn(JournaledLog.prototype, 'noteSynced').mockImplementation(function (
        this: JournaledLog,
        segment,
        position,
      ) {
        segments.set(this, segment)
        noteSynced.call(this, segment, position)
      })
      vi.spyOn(JournaledLog.prototype, 'offer').mockImplementation(function (this: JournaledLog, commit) {
        const isTaken = offer.call(this, commit)
        const segment = segments.get(this)
        if (isTaken && segment !== undefined) noteSynced.call(this, segment, segment.sizeBytes)
        return isTaken
      })
    },
  },
  'a truncation has no fence': { property: /has removed records again/, changes: ['truncate'], plant: withoutFences },
  'a deletion has no fence': { property: damaged, changes: ['recreate'], plant: withoutFences },
  'a compaction has no fence': { property: damaged, changes: ['compact'], plant: withoutFences },
  'a move has no fence': {
    property: lost,
    changes: ['move', 'truncate'],
    plant: () => void vi.spyOn(LocalLog.prototype, 'withoutJournal').mockImplementation((work) => work()),
  },
  'the replay truncates a segment after its last entry': {
    property: damaged,
    changes: [],
    wrapPlatform: inReplay((handle) => ({
      write: async (chunks, position) => {
        await handle.write(chunks, position)
        await handle.truncate(position + Buffer.concat(chunks).length)
      },
    })),
  },
  'the replay removes the journal before the segments are synced': {
    property: lost,
    changes: [],
    wrapPlatform: inReplay(() => ({ sync: async () => {} })),
  },
  'a reused file keeps its salt': {
    property: lost,
    changes: ['truncate'],
    wrapPlatform: (platform) => ({
      ...platform,
      random: overriding(platform.random, { int: (end) => (end === 2 ** 32 - 1 ? 7 : platform.random.int(end)) }),
    }),
  },
  'a commit overwrites the one before': {
    property: damaged,
    changes: [],
    plant() {
      const { appendDurably } = JournalFile.prototype
      vi.spyOn(JournalFile.prototype, 'appendDurably').mockImplementation(function (this: JournalFile, commit) {
        const written = appendDurably.call(this, commit)
        this.position -= commit.length
        return written
      })
    },
  },
  'a checkpoint frees the journal without syncing the segments': {
    property: lost,
    changes: [],
    plant: () => void vi.spyOn(JournaledLog.prototype, 'checkpoint').mockResolvedValue(),
  },
  'a directory that was full comes back without the bytes behind': {
    property: /lost batches while the node ran/,
    changes: ['fullDisk'],
    plant: () => void vi.spyOn(LocalLog.prototype, 'writeBehind').mockResolvedValue(),
  },
  'a failed directory frees its journal': {
    property: lost,
    changes: ['fullDisk'],
    plant() {
      const { checkpoint } = JournaledLog.prototype
      vi.spyOn(Journal.prototype, 'fail').mockReturnValue()
      vi.spyOn(JournaledLog.prototype, 'checkpoint').mockImplementation(function (this: JournaledLog) {
        return checkpoint.call(this).catch(() => {})
      })
    },
  },
  'the tail cache reuses memory that is not written yet': {
    property: lost,
    changes: [],
    plant() {
      const { appendBehind } = BufferedFile.prototype
      vi.spyOn(BufferedFile.prototype, 'appendBehind').mockImplementation(function (
        this: BufferedFile,
        memory,
        ...rest
      ) {
        appendBehind.call(this, { buffer: memory.buffer, retain: () => {}, release: () => {} }, ...rest)
      })
      vi.spyOn(JournaledLog.prototype, 'noteBehind').mockReturnValue()
    },
  },
  'meta.properties stays at version 1': {
    property: /an older release would open it/,
    changes: [],
    wrapPlatform: withFiles((files) => ({
      rename: async (from, to) => {
        if (!to.endsWith('/meta.properties') || (await files.stat(to)) === undefined) await files.rename(from, to)
      },
    })),
  },
}
