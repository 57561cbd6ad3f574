/** The tools that work on the source's own files: a refill after lost metadata, and a repair of damaged logs. */
import { partitionName } from '../../../../src/foundation/base/index.ts'
import { metadataLogDirectory } from '../../../../src/foundation/config/index.ts'
import { setTopicSettings } from '../../../../src/operations/copy/index.ts'
import { logsAtBrokers, planRefill, refill } from '../../../../src/operations/refill/index.ts'
import { executeRepair, planRepair } from '../../../../src/storage/log/index.ts'
import { logDirectory } from '../../simulator/node/directory-watch.ts'
import type { SimulatedHost } from '../../simulator/platform/index.ts'
import { formAnewAt } from '../../simulator/swarm/slips/way-back.ts'
import { faultyStore } from '../copies/faulty-store.ts'
import type { Hardships } from './stage.ts'
import type { Trial } from './trial.ts'

/** Retention goes on at any time. */
const everything = { isPromised: () => true, mayBeGone: ({ topic }: { topic: string }) => topic === 'expiring' }

export async function refillTopics(trial: Trial): Promise<void> {
  const { stage, writer } = trial
  await stage.pass(stage.random.int(4000))
  await writer.stop()
  const isDamaged = stage.chance(0.3)
  await stage.restartSource(async (disk) => {
    disk.loseFile(`${logDirectory}/${metadataLogDirectory}`)
    if (isDamaged) flipRecordBit(trial, disk)
    await formAnewAt(stage.source.servers[0]!)
  })
  const hasStore = stage.chance(0.8)
  const run = (hardships: Hardships) =>
    stage.command('strays refill --skip-damaged', hardships, async ({ platform, say }) => {
      const target = await stage.connect(platform)
      const sound = faultyStore(stage.uploads, platform, () => false)
      let listings = 0
      const isEmpty = () => hardships.emptyListings?.includes(++listings) === true
      const list: typeof sound.list = async (...args) => (isEmpty() ? [] : sound.list(...args))
      const { logs } = await logsAtBrokers(target)
      const plan = await planRefill({
        target,
        logs,
        topics: [],
        store: hasStore ? { ...sound, list } : undefined,
        onWarning: say,
      })
      const result = await refill(plan, {
        target,
        skipsDamaged: true,
        onSkip: say,
      })
      for (const { name, reason } of [...plan.topics, ...result.unfinished])
        if (reason) say(`Topic ${name} is unfinished. ${reason}`)
      for (const text of result.leftOut) say(text)
      return result
    })
  await trial.judge(stage.source, everything, await trial.untilDone(run))
}

export async function repairLogs(trial: Trial): Promise<void> {
  const { stage, writer } = trial
  await stage.pass(stage.random.int(4000))
  await writer.stop()
  const schedules = writer.topicsToRead.filter((name) => name === 'reminders' || name === 'tasks.scheduled')
  if (schedules.length > 0) {
    const cluster = await stage.connect(stage.observer)
    await setTopicSettings(cluster, new Map(schedules.map((name) => [name, new Map([['schedule.paused', 'true']])])))
    await stage.pass(500)
  }
  const lines: string[] = []
  await stage.restartSource(async (disk) => {
    const names = disk
      .list(logDirectory)!
      .flatMap(({ name }) => (/^[\w.]+-\d+$/.test(name) && name !== metadataLogDirectory ? name : []))
    const checkpoint = `${logDirectory}/recovery-point-offset-checkpoint`
    if (stage.chance(0.4)) {
      stage.tell('the recovery points are damaged')
      disk.flipBit(checkpoint, 0, 6)
    }
    for (let count = stage.random.int(3); count > 0; count--) flipRecordBit(trial, disk)
    await stage.source.servers[0]!.runCommand(async (node) => {
      const plan = await planRepair(node.platform.files, logDirectory, names)
      await executeRepair(node, logDirectory, names)
      // The operator decides by the plan. For the other actions it says that no record goes.
      for (const repair of plan.partitions) {
        const offset = repair.action === 'cut' || repair.action === 'torn' ? (repair.end?.endOffset ?? 0) : undefined
        // A transaction that loses its marker is named too.
        const named = repair.action === 'cut' ? repair.transactions.map(({ firstOffset }) => firstOffset) : []
        const effect = offset === undefined ? repair.action : `It is cut from offset ${Math.min(offset, ...named)} on`
        lines.push(`${repair.partition}: ${repair.cause}. ${effect}`)
      }
      stage.tell(`log repair: ${lines.join(' | ')}`)
    })
  })
  await trial.judge(stage.source, everything, { exitCode: 0, lines })
}

/** In the last batch of a segment, where its CRC shows it. */
function flipRecordBit({ stage, writer }: Trial, disk: SimulatedHost['disk']): void {
  const folder = `${logDirectory}/${partitionName(stage.pick(writer.topics), stage.random.int(2))}`
  const sizeOf = (path: string) => disk.file('measure', path, false).sizeBytes
  const paths = disk.filesUnder(folder).filter((path) => path.endsWith('.log') && sizeOf(path) > 0)
  if (paths.length === 0) return
  const path = stage.pick(paths)
  stage.tell(`${path} is damaged`)
  disk.flipBit(path, sizeOf(path) - 1, stage.random.int(8))
}
