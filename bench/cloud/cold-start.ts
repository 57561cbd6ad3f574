import { clockMs } from '../rig/waiting.ts'
import { disks } from './caps.ts'
import { Producers } from './traffic.ts'
import type { Case, Trial } from './trial.ts'

const shape = { batchBytes: 1100, batchesPerRequest: 100, connections: 4 }

/** Many partitions on a slow disk: their first records, then a start with an empty page cache after a crash, and after a stop. */
export function coldStart(about: string): Case {
  return { about, layout: { nodes: 1, caps: disks.p10 }, measure }
}

async function measure(trial: Trial): Promise<void> {
  const { bed } = trial
  const partitions = Math.round(trial.scaled(2000))
  const produce = (megabytes: number) => new Producers('live', shape).start(trial.scaled(megabytes)).ended()
  /** 2 MB are one record for each partition. */
  const serves = async () => (await bed.isInSync()) && (await produce(2)).errors === 0
  const timed = async (work: () => Promise<unknown>) => {
    const startMs = clockMs()
    await work()
    return (clockMs() - startMs) / 1000
  }
  const restart = async (name: string, signal: NodeJS.Signals) => {
    const disk = bed.disks[0]!
    const stopSeconds = await timed(() => bed.stop(1, signal))
    await disk.remount()
    const before = disk.counts()
    bed.start(1)
    const startSeconds = await timed(() => bed.waitFor('the start', 400, serves))
    return {
      [`s for ${name}`]: stopSeconds,
      [`s to start after ${name}`]: startSeconds,
      [`reads after ${name}`]: disk.counts().reads - before.reads,
      [`writes after ${name}`]: disk.counts().writes - before.writes,
    }
  }
  const [times, { figures }] = await trial.watch(async () => {
    const firstSeconds = await timed(async () => {
      await bed.createTopic('live', partitions)
      await bed.waitFor('the first records', 120, serves)
    })
    await produce(100)
    const afterCrash = await restart('a crash', 'SIGKILL')
    return { 's to the first records': firstSeconds, ...afterCrash, ...(await restart('a stop', 'SIGTERM')) }
  })
  trial.report({ figures: { ...times, ...figures } })
}
