/** Planted bugs, at least one for each invariant of the journal. */

import type { FileHandle } from '../../../../../src/foundation/platform/index.ts'
import { Journal } from '../../../../../src/storage/log/journal/journal.ts'
import { JournalFile } from '../../../../../src/storage/log/journal/journal-file.ts'
import { JournaledLog } from '../../../../../src/storage/log/journal/journaled-log.ts'
import { LocalLog } from '../../../../../src/storage/log/local-log.ts'
import { BufferedFile } from '../../../../../src/storage/log/segments/buffered-file.ts'
import type { Segment } from '../../../../../src/storage/log/segments/segment.ts'
import { replacing, together } from '../../../simulator/cluster/replacing.ts'
import { overriding, withFiles } from '../../../simulator/node/overriding.ts'
import type { PlantedBug } from '../../../simulator/series.ts'
import type { JournalRun } from './run.ts'

type JournalBug = PlantedBug & Pick<JournalRun, 'changes' | 'wrapPlatform'>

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

const withoutFences = () => replacing(Journal, 'fence', async () => {})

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
    install: () => replacing(JournalFile, 'append', () => {}),
  },
  'the recovery point covers records that only the journal has': {
    property: damaged,
    changes: ['compact'],
    install: () => replacing(LocalLog, 'recoveryPoint', (log) => log.logEndOffset),
  },
  'an entry is acknowledged past a large append that is not synced yet': {
    property: lost,
    changes: [],
    install: () => {
      const segments = new WeakMap<JournaledLog, Segment>()
      return together(
        replacing(JournaledLog, 'noteSynced', (note, args, log) => segments.set(log, args[0]) && note(...args)),
        replacing(JournaledLog, 'offer', (offer, [commit], log) => {
          const isTaken = offer(commit)
          const segment = segments.get(log)
          if (isTaken && segment !== undefined) log.noteSynced(segment, segment.sizeBytes)
          return isTaken
        }),
      )
    },
  },
  'a truncation has no fence': { property: /has removed records again/, changes: ['truncate'], install: withoutFences },
  'a deletion has no fence': { property: damaged, changes: ['recreate'], install: withoutFences },
  'a compaction has no fence': { property: damaged, changes: ['compact'], install: withoutFences },
  'a move has no fence': {
    property: lost,
    changes: ['move', 'truncate'],
    install: () => replacing(LocalLog, 'withoutJournal', (_, [work]) => work()),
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
    install: () =>
      replacing(JournalFile, 'appendDurably', (append, [commit], file) => {
        const written = append(commit)
        file.position -= commit.length
        return written
      }),
  },
  'a checkpoint frees the journal without syncing the segments': {
    property: lost,
    changes: [],
    install: () => replacing(JournaledLog, 'checkpointStep', () => async () => 0),
  },
  'a directory that was full comes back without the bytes behind': {
    property: /lost batches while the node ran/,
    changes: ['fullDisk'],
    install: () => replacing(LocalLog, 'writeBehind', async () => {}),
  },
  'a failed directory frees its journal': {
    property: lost,
    changes: ['fullDisk'],
    install: () =>
      together(
        replacing(Journal, 'fail', () => {}),
        replacing(JournaledLog, 'checkpointStep', (stepOf) => {
          const step = stepOf()
          return () => step().catch(() => 0)
        }),
      ),
  },
  'the tail cache reuses memory that is not written yet': {
    property: lost,
    changes: [],
    install: () =>
      together(
        replacing(BufferedFile, 'appendBehind', (append, [{ buffer }, ...rest]) =>
          append({ buffer, retain: () => {}, release: () => {} }, ...rest),
        ),
        replacing(JournaledLog, 'noteBehind', () => {}),
      ),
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
