import { expect, test, vi } from 'vitest'
import { createMemoryFiles, createRealPlatform, replaceFile } from '../../../../../src/foundation/platform/index.ts'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { CommitBuilder, journalKey, noCommit } from '../../../../../src/storage/log/journal/format.ts'
import { JournalFile, listJournalFiles } from '../../../../../src/storage/log/journal/journal-file.ts'
import { readJournal, replayJournal } from '../../../../../src/storage/log/journal/replay.ts'
import { listCutCopies } from '../../../../../src/storage/log/removal/cut-copies.ts'
import { ManualTime } from '../../../../support/fakes/manual-time.ts'
import { directory, replaceFiles, topicId } from '../support.ts'

type Entry = [text: string, position: number, baseOffset?: number]
const partition = `${directory}/orders-0`
const segment = '00000000000000000000.log'

/** A segment of six dots, and a journal file for each entry. The text '' is a fence, and the commit of '?' is damaged. */
async function crashedWith(...entries: Entry[]) {
  const syncDirectory = vi.fn(async (_: string) => {})
  const files = replaceFiles(createMemoryFiles(), { syncDirectory })
  const platform = { ...createRealPlatform(), files, clock: new ManualTime() }
  await files.makeDirectory(partition)
  await replaceFile(files, partition, segment, Buffer.from('......'))
  let lastSynced = noCommit
  for (const [index, [text, position, baseOffset = 0]] of entries.entries()) {
    // The names of the files 9 and 10 sort the other way round.
    const file = await JournalFile.open(platform, directory, 9 + index)
    const builder = new CommitBuilder(Buffer.alloc(4096))
    builder.buffer.write(text, builder.add(journalKey(topicId, 'orders', 0), baseOffset, position, text.length))
    file.append(builder.finish(file.salt, text === '?' ? 1 : 0, lastSynced))
    lastSynced = { fileNumber: file.number, position: 0 }
  }
  const logger = { ...silentLogger, info: vi.fn() }
  const scheduler = { run: (_: string, work: () => unknown) => work() }
  const replay = async (options: Parameters<typeof replayJournal>[2] = {}) => {
    await replayJournal({ platform, logger, scheduler } as never, directory, options)
    return `${await files.readFile(`${partition}/${segment}`, 99)}`
  }
  return { files, logger, syncDirectory, replay }
}

test.each<[string, string, number, ...Entry[]]>([
  ['joins adjacent entries', '.abcd.', 4, ['a', 1], ['bc', 2], ['d', 4]],
  ['leaves the bytes between entries', 'a..b..', 2, ['a', 0], ['b', 3]],
  ['skips a segment that is gone', 'a.....', 1, ['a', 0], ['b', 1, 50]],
  ['skips the entries before a fence', '..b...', 1, ['a', 0], ['', 0], ['b', 2]],
  ['is silent without entries', '......', 0, ['', 0]],
])('a replay %s', async (_, content, bytes, ...entries) => {
  const { files, logger, replay } = await crashedWith(...entries)
  expect([await replay(), await listJournalFiles(files, directory)]).toEqual([content, []])
  expect(logger.info.mock.calls).toMatchObject(bytes === 0 ? [] : [[{ bytes, replayMs: 0 }, 'journal replayed']])
})

test('adjacent entries are read as one range', async () => {
  const { files } = await crashedWith(['a', 1], ['bc', 2])
  expect((await readJournal(files, directory)).partitions).toMatchObject([{ ranges: [{ position: 1, sizeBytes: 3 }] }])
})

test.each([
  ['', false, []],
  ['', true, ['a journal file is missing']],
  ['a', true, ['a journal file is missing']],
  ['ab', true, []],
  ['a?', true, [expect.stringContaining('has an incomplete commit at byte 0')]],
])('a replay of the files %j, after a run with a journal: %s, names any loss', async (texts, isExpected, reasons) => {
  const { replay } = await crashedWith(...[...texts].map((text, position): Entry => [text, position]))
  const doubt = vi.fn()
  await replay({ afterCrash: { isExpected, doubt, onDamage: undefined } })
  expect(doubt.mock.calls.flat()).toEqual(reasons)
})

test('a damaged journal is replayed only on request, and then set aside durably', async () => {
  const { files, replay, syncDirectory } = await crashedWith(['?', 0], ['b', 1])
  await expect(replay()).rejects.toThrow(/is damaged at byte 0.*rookery log repair/)
  const [doubt, onDamage] = [vi.fn(), vi.fn()]
  expect(await replay({ afterCrash: { isExpected: true, doubt, onDamage } })).toBe('.b....')
  expect([doubt.mock.calls, onDamage.mock.calls]).toEqual([[['the journal is damaged']], [[]]])
  const { path } = (await listCutCopies(files, directory))[0]!
  expect(await listJournalFiles(files, path)).toHaveLength(2)
  expect(syncDirectory.mock.calls.slice(-2).flat()).toEqual([path, directory])
})
