import type { Figures } from '../report/rows.ts'
import { megabyte } from '../rig/machine.ts'
import { clockMs, sleep } from '../rig/waiting.ts'
import { JavaClients } from './java-clients.ts'
import type { Layout } from './testbed.ts'
import { Producers, type ProduceShape, Readers } from './traffic.ts'
import type { Case, Trial } from './trial.ts'

/** The cases that measure a greatest rate, and the loads that other cases share with them. */

export interface Load extends ProduceShape {
  readonly partitions: number
}

export interface Backlog {
  readonly partitions: number
  readonly readers: number
  /** The part that is read. */
  readonly megabytes: number
}

export const largeBatches: ProduceShape = { batchBytes: 128 * 1024, batchesPerRequest: 1, connections: 4 }

type Send = (megabytes: number) => Promise<{ readonly megabytes: number; readonly errors: number }>

export function greatestRate(about: string, load: Load, megabytes: number, layout: Layout = { nodes: 1 }): Case {
  return {
    about,
    layout,
    async measure(trial) {
      await trial.bed.createTopic('live', load.partitions)
      await measureRate(trial, (size) => new Producers('live', load).start(size).ended(), megabytes / 2, megabytes)
    },
  }
}

export function javaRate(about: string): Case {
  return {
    about,
    layout: { nodes: 1 },
    needsJava: true,
    async measure(trial) {
      await using clients = new JavaClients(trial.bed.job, 'optimizing')
      await trial.bed.createTopic('live', 100)
      await clients.openProducers(4)
      // The long warm-up is for the clients' compiler.
      await measureRate(trial, (size) => clients.send('live', size), 1500, 1000)
    },
  }
}

/** The time includes a last sync, so that a page cache can't lend what the disk lacks. */
async function measureRate(trial: Trial, send: Send, warmUpMegabytes: number, megabytes: number): Promise<void> {
  const { bed } = trial
  const store = async (size: number) => {
    const sending = send(trial.scaled(size))
    // Kafka never syncs, so its disk would idle until the end.
    if (bed.system === 'kafka') while (!(await endsWithin(sending, 500))) await bed.sync()
    const sent = await sending
    await bed.sync()
    return sent
  }
  await store(warmUpMegabytes)
  await trial.repeat(trial.scaled(megabytes), async () => {
    const [sent, { seconds, disk, figures }] = await trial.watch(() => store(megabytes))
    const rate = sent.megabytes / seconds
    return {
      figures: {
        'MB/s': rate,
        'of the cap': rate / bed.caps.megabytesPerSecond,
        'bytes written for each': disk.writtenBytes / megabyte / sent.megabytes,
        errors: sent.errors,
        ...figures,
      },
    }
  })
}

export function backlogAlone(about: string, backlog: Backlog): Case {
  return {
    about,
    layout: { nodes: 1 },
    async measure(trial) {
      await writeBacklog(trial, backlog)
      await trial.repeat(0, async () => {
        await trial.bed.evict('old')
        const [read, { figures }] = await trial.watch(() => readBacklog(trial, backlog))
        return { figures: { ...read, ...figures } }
      })
    },
  }
}

/** Writes the topic `old`, a little more than is read, so that no reader ends on a few partitions. */
export async function writeBacklog(trial: Trial, { partitions, megabytes }: Backlog): Promise<void> {
  await trial.bed.createTopic('old', partitions)
  await new Producers('old', largeBatches).start(trial.scaled(megabytes * 1.05)).ended()
  await trial.bed.sync()
}

/** Every node leads a part of the backlog, so the cap is that of all disks together. */
export async function readBacklog(trial: Trial, backlog: Backlog, maxSeconds = 300): Promise<Figures> {
  const { caps, disks } = trial.bed
  const startMs = clockMs()
  await using readers = new Readers('old', backlog.readers).start(trial.scaled(backlog.megabytes))
  await endsWithin(readers.ended(), maxSeconds * 1000)
  const rate = readers.megabytes / ((clockMs() - startMs) / 1000)
  return {
    'MB/s of backlog': rate,
    'of the cap': rate / (caps.megabytesPerSecond * disks.length),
    'fetch errors': readers.errors,
  }
}

/** Returns a function that waits until the next whole second, and gives the producers' MB/s since its last call. */
export function rateSampler(producers: readonly Producers[]): () => Promise<number> {
  const read = () => ({ atMs: clockMs(), megabytes: producers.reduce((sum, { megabytes }) => sum + megabytes, 0) })
  let last = read()
  return async () => {
    const before = last
    await sleep(Math.max(0, before.atMs + 1000 - clockMs()))
    last = read()
    return (last.megabytes - before.megabytes) / ((last.atMs - before.atMs) / 1000)
  }
}

function endsWithin(work: Promise<unknown>, ms: number): Promise<boolean> {
  return Promise.race([work.then(() => true), sleep(ms).then(() => false)])
}
