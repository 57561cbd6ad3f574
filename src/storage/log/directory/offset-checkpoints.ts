/**
 * Reads and writes the four checkpoints of offsets, together with the topic ids of their lines.
 *
 * Kafka's format names a partition only by topic name and number. If the line `orders 0 900` of the log starts outlives its
 * topic, a start would apply it to the next topic named `orders`, and delete that topic's first 900 records. So each
 * checkpoint has a companion `<checkpoint>.ids`, which earlier releases ignore. The invariant:
 *
 *   A line with an id applies only to the topic with that id.
 *
 * The companion can be older than its checkpoint: a crash may come between the two writes, or an earlier release may have
 * run since. Its ids must then count for nothing. For example, 0.11 may create `orders` again and delete that topic's records
 * up to 900 too. The checkpoint then has the same bytes as before, but dropping its line would bring deleted records back.
 * So the companion's first entry has the checkpoint's modification time and checksum. If either differs, the lines have no ids.
 * `partition-loader.ts` is careful with such a log start.
 *
 * A fourth field in each line would need no second file, but earlier releases would take that checkpoint for damaged.
 *
 * The companion is a checkpoint of version 1. After its first entry it has one entry for each line: the id, or `-`.
 */
import { join } from 'node:path'
import type { Offset, Uuid } from '../../../foundation/base/index.ts'
import { type Files, isDiskFull } from '../../../foundation/platform/index.ts'
import { crc32c } from '../../../foundation/protocol/index.ts'
import { isDamage } from '../errors.ts'
import { damagedLine, lineOf, logStartFile, readLines, writeLines } from './checkpoint-files.ts'

const idsSuffix = '.ids'
const idsVersion = 1
const noId = '-'

export interface CheckpointLine {
  readonly offset: Offset
  /** The topic that the line was written for; undefined if that is unknown. */
  readonly topicId?: Uuid | undefined
}

/** The lines of a checkpoint, by partition name (`orders-0`). Throws `StorageError` for a damaged checkpoint. */
export async function readOffsets(files: Files, directory: string, name: string): Promise<Map<string, CheckpointLine>> {
  const lines = new Map<string, CheckpointLine>()
  for (const line of await readOffsetLines(files, directory, name)) {
    const match = /^(\S+) (\d{1,10}) (\d{1,16})(?: (\S{22}))?$/.exec(line)
    if (match === null) throw damagedLine(join(directory, name), line)
    lines.set(`${match[1]}-${match[2]}`, { offset: Number(match[3]), topicId: match[4] as Uuid | undefined })
  }
  return lines
}

/** Replaces a checkpoint with `lines`, by partition name. Durable when it resolves. */
export function writeOffsets(
  files: Files,
  directory: string,
  name: string,
  lines: ReadonlyMap<string, CheckpointLine>,
): Promise<void> {
  const texts = [...lines].map(([partition, line]) => lineOf(partition, textOfLine(line)))
  return writeOffsetLines(files, directory, name, texts)
}

/** The part of a line that follows the topic and the partition. */
export function textOfLine({ offset, topicId }: CheckpointLine): string {
  return topicId === undefined ? String(offset) : `${offset} ${topicId}`
}

/** Returns the lines as `<topic> <partition> <offset> [<topic id>]`. */
export async function readOffsetLines(files: Files, directory: string, name: string): Promise<readonly string[]> {
  const path = join(directory, name)
  const lines = await readLines(files, path)
  if (lines.length === 0) return lines
  const [stamp, ...ids] = await readLines(files, `${path}${idsSuffix}`, idsVersion).catch((error: unknown) => {
    // A power loss may have torn the companion. The checkpoint is usable without it.
    if (isDamage(error, true)) return []
    throw error
  })
  if (ids.length !== lines.length || stamp !== (await stampOf(files, path, lines))) return lines
  return lines.map((line, i) => (ids[i] === noId ? line : `${line} ${ids[i]}`))
}

/** Stores lines of the form that `readOffsetLines` returns. The offsets are durable when it resolves. */
export async function writeOffsetLines(
  files: Files,
  directory: string,
  name: string,
  linesWithIds: readonly string[],
): Promise<void> {
  const lines: string[] = []
  const ids: string[] = []
  for (const line of linesWithIds) {
    const idAt = line.indexOf(' ', line.indexOf(' ', line.indexOf(' ') + 1) + 1)
    lines.push(idAt < 0 ? line : line.slice(0, idAt))
    ids.push(idAt < 0 ? noId : line.slice(idAt + 1))
  }
  await writeLines(files, directory, name, lines)
  if (lines.length === 0) return
  const entries = [await stampOf(files, join(directory, name), lines), ...ids]
  // Only a log start deletes records, so only its ids are worth two more syncs.
  const options = { isDurable: name === logStartFile }
  await writeLines(files, directory, `${name}${idsSuffix}`, entries, idsVersion, options).catch((error: unknown) => {
    // Retention must be able to free a full disk, and a companion that is out of date does no harm.
    if (!isDiskFull(error)) throw error
  })
}

/** Identifies one write of the checkpoint at `path`. */
async function stampOf(files: Files, path: string, lines: readonly string[]): Promise<string> {
  return `${(await files.stat(path))?.modifiedMs} ${crc32c(Buffer.from(lines.join('\n')))}`
}
