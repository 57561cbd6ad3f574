import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { createRealPlatform } from '../../foundation/platform/index.ts'
import { readJournal, segmentFileName } from '../../storage/log/index.ts'
import { sizeText } from '../terminal/output.ts'

/**
 * Notes, by partition name, on records that the directory's journal holds beyond the end of their segment. Throws if the
 * journal is damaged and no node is running. A running node rewrites it while it is read.
 */
export async function journalNotes(directory: string, isRunning: boolean): Promise<Map<string, string>> {
  const { partitions, damage } = await readJournal(createRealPlatform().files, directory).catch((error: unknown) => {
    if (isRunning) return { partitions: [], damage: undefined }
    throw error
  })
  if (damage !== undefined && !isRunning) throw damage
  const notes = new Map<string, string>()
  for (const { name, ranges } of partitions) {
    let missingBytes = 0
    for (const [baseOffset, ofSegment] of Map.groupBy(ranges, (range) => range.baseOffset)) {
      const segment = await stat(join(directory, name, segmentFileName(baseOffset, 'log'))).catch(() => undefined)
      const { position, sizeBytes } = ofSegment.at(-1)!
      if (segment !== undefined) missingBytes += Math.max(0, position + sizeBytes - segment.size)
    }
    if (missingBytes === 0) continue
    const remedy = isRunning ? 'The node will write them to the segment' : 'The next start copies them to the segment'
    notes.set(name, `The last ${sizeText(missingBytes)} of records are only in the journal. ${remedy}`)
  }
  return notes
}
