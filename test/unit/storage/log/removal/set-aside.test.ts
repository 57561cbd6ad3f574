/** Listing and discarding what a node has set aside, beside files that are not Rookery's. */
import { existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { metadataLogDirectory } from '../../../../../src/foundation/config/index.ts'
import { createMemoryFiles, createRealPlatform } from '../../../../../src/foundation/platform/index.ts'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { writeLines } from '../../../../../src/storage/log/directory/checkpoint-files.ts'
import { ForeignFormatError } from '../../../../../src/storage/log/errors.ts'
import {
  bytesBelow,
  discardCutCopy,
  hasCutCopy,
  listCutCopies,
  parseCutPath,
} from '../../../../../src/storage/log/removal/cut-copies.ts'
import { discardStrayLog, listStrayLogs, writeStrayNote } from '../../../../../src/storage/log/removal/stray-logs.ts'
import { temporaryFolder } from '../../../../support/temporary-folder.ts'
import { replaceFiles } from '../support.ts'

const platform = createRealPlatform()
const { files } = platform
const segment = '00000000000000000000.log'
const cut = 'cut-records/20260102T030405006Z'

/** Each file has four bytes. */
async function directoryWith(...paths: string[]): Promise<string> {
  const folder = await temporaryFolder()
  onTestFinished(() => folder[Symbol.asyncDispose]())
  for (const path of paths) {
    mkdirSync(dirname(join(folder.path, path)), { recursive: true })
    writeFileSync(join(folder.path, path), 'data')
  }
  return folder.path
}

test.each([
  ['records', `${cut}-repair/orders-0`, segment],
  ['journal', `${cut}-journal`, 'journal-1-0000abcd.wal'],
  ['metadata-log', `${cut}-rescued/${metadataLogDirectory}`, 'log/CURRENT'],
])('a copy of the kind %s is listed and discarded, but a foreign file in it stays', async (kind, folder, own) => {
  for (const names of [[own], [own, 'notes.txt']]) {
    const directory = await directoryWith(...names.map((name) => `${folder}/${name}`))
    const path = join(directory, folder)
    expect(await listCutCopies(files, directory)).toMatchObject([
      { kind, path, timeMs: Date.UTC(2026, 0, 2, 3, 4, 5, 6) },
    ])
    expect([await hasCutCopy(files, [directory], path), await hasCutCopy(files, ['/other'], path)]).toEqual([
      true,
      false,
    ])
    expect(await bytesBelow(files, path)).toBe(4 * names.length)
    await discardCutCopy({ platform, logger: silentLogger }, path)
    if (names.length > 1) expect(readdirSync(path)).toEqual(['notes.txt'])
    else expect(existsSync(join(directory, ...folder.split('/').slice(0, 2)))).toBe(false)
  }
})

test('a directory with another name, or behind a link, is no copy', async () => {
  const folders = ['cut-records/mine/orders-0', 'mine/20260102T030405006Z-repair/orders-0']
  const directory = await directoryWith(...folders.map((folder) => `${folder}/${segment}`))
  symlinkSync(join(directory, 'cut-records/mine'), join(directory, `${cut}-repair`), 'junction')
  expect(await listCutCopies(files, directory)).toEqual([])
  for (const folder of [...folders, `${cut}-repair/orders-0`]) {
    expect(await hasCutCopy(files, [directory], join(directory, folder))).toBe(false)
  }
  expect(await bytesBelow(files, join(directory, 'cut-records'))).toBe(4)
})

test('a stray log is listed by its name if its note is missing or damaged', async () => {
  const [first, second] = [0, 1].map((partition) => `orders-${partition}.${'a'.repeat(32)}-stray`)
  const directory = await directoryWith(
    `${first}/${segment}`,
    `${second}/stray-note`,
    `${second}/partition.metadata`,
    `orders-2/${segment}`,
    `orders-3.backup/${segment}`,
    `${'t'.repeat(216)}.${'a'.repeat(32)}-stray/${segment}`,
  )
  expect(await listStrayLogs(files, directory)).toMatchObject([
    { topic: 'orders', partition: 0, sizeBytes: 4, note: undefined },
    { topic: 'orders', partition: 1, sizeBytes: 0, note: undefined, topicId: undefined },
  ])
})

test.each([6, 249])(
  'a stray log of a topic of %i characters keeps its note, and loses its name before its files',
  async (length) => {
    const topic = 't'.repeat(length)
    const path = join('/logs', `${`${topic}-7`.slice(0, 216)}.${'a'.repeat(32)}-stray`)
    const syncDirectory = vi.fn(async () => {})
    const files = replaceFiles(createMemoryFiles(), { syncDirectory })
    const note = {
      clusterId: 'c',
      timeMs: 1,
      reason: 'not-assigned',
      logStartOffset: 2,
      highWatermark: 3,
      recoveryPoint: 4,
    } as const
    await files.makeDirectory(path)
    await writeStrayNote(files, path, `${topic}-7`, note)
    expect(await listStrayLogs(files, '/logs')).toMatchObject([{ topic, partition: 7, note }])
    await writeLines(files, path, 'stray-note', [], 2)
    await expect(listStrayLogs(files, '/logs')).rejects.toThrow(ForeignFormatError)
    const durable: unknown[] = []
    syncDirectory.mockImplementation(async () => void durable.push(await files.list('/logs')))
    await discardStrayLog({ platform: { ...platform, files }, logger: silentLogger }, path)
    expect([...durable, await files.list('/logs')]).toMatchObject([[{ name: expect.stringMatching(/-delete$/) }], []])
  },
)

test('a file named cut-records holds no copies, and a copy with an impossible date has no time', async () => {
  expect(await listCutCopies(files, await directoryWith('cut-records'))).toEqual([])
  expect(parseCutPath('/cut-records/20269902T030405006Z-journal')?.timeMs).toBe(-1)
})
