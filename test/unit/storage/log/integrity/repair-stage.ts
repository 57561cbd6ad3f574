import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { executeRepair, type PartitionLog, planRepair, segmentFileName } from '../../../../../src/storage/log/index.ts'
import { DiskStage, oldId } from '../directory/stage.ts'
import { batchOf, directory, type Keys, type OpenOptions } from '../support.ts'

export const batchBytes = batchOf(1, 'v').length
export const fileOf = (baseOffset: number, extension = 'log', topic = 'orders') =>
  `${directory}/${topic}-0/${segmentFileName(baseOffset, extension)}`
/** Five batches of `DiskStage.write` fill a segment. */
export const fiveBatches = { 'internal.segment.bytes': 5 * batchBytes }

/** A node whose log `orders-0` has 18 records, in segments at the offsets 0, 5, 10 and 15. */
export async function filledStage(keys: Keys = {}, options: OpenOptions = {}): Promise<[DiskStage, PartitionLog]> {
  const stage = await DiskStage.start({ settings: { tailCacheBytes: 0 }, ...options })
  const log = await stage.open(oldId, { ...fiveBatches, ...keys })
  await stage.write(log, 18)
  return [stage, log]
}

export function lose({ disk }: DiskStage, pattern: RegExp): void {
  for (const path of disk.filesUnder(directory)) if (pattern.test(path)) disk.loseFile(path)
}

/** Kills the process. The machine stays up, so that a repair can run. */
export function kill({ host }: DiskStage): void {
  host.kill()
  host.restart()
}

export const plan = (stage: DiskStage) => stage.run(planRepair(stage.host.platform.files, directory, ['orders-0']))

export function repair(stage: DiskStage, acceptsLoss = false) {
  const environment = { platform: stage.host.platform, logger: silentLogger }
  return stage.run(executeRepair(environment, directory, ['orders-0'], { acceptsLoss }))
}

/** The size of the segments in `cut-records/`. */
export function keptBytes(stage: DiskStage): number {
  const paths = stage.disk.filesUnder(directory).filter((path) => /cut-records.*\.log$/.test(path))
  return paths.reduce((sum, path) => sum + stage.bytesOf(path).length, 0)
}
