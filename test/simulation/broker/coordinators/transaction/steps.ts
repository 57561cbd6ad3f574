import assert from 'node:assert/strict'
import { roles, type Stage } from './stage.ts'

/** A transaction's progress, as the leaders' logs show it. */
interface Progress {
  /** The coordinator's records, counted from EndTxn. For the first step they count from the transaction's start. */
  readonly appended: number
  readonly committed: number
  /** Partitions whose marker is committed. */
  readonly markers: number
}

export const steps = {
  'Ongoing appended': { appended: 1, committed: 0, markers: 0 },
  'Prepare appended': { appended: 1, committed: 0, markers: 0 },
  'Prepare committed': { appended: 1, committed: 1, markers: 0 },
  'one marker of several': { appended: 1, committed: 1, markers: 1 },
  'all markers': { appended: 1, committed: 1, markers: 3 },
  'Complete appended': { appended: 2, committed: 1, markers: 3 },
} satisfies Record<string, Progress>
export type Step = keyof typeof steps

/** Runs a new transaction and stops the simulation in the event that reaches `step`. Throws if the step is not hit. */
export async function runToStep(stage: Stage, step: Step, version: 1 | 2, result: 'commit' | 'abort') {
  const { simulation } = stage.world
  const producer = await stage.newProducer(version)
  await stage.untilTransactionsComplete()
  const transaction = producer.begin()
  const filled = stage.fill(producer, transaction)
  if (step !== 'Ongoing appended') await stage.run(filled)
  // The other two markers are then not even appended.
  if (step === 'one marker of several') simulation.network.delay(roles.coordinator.node, roles.group.node, 200)
  const progress = watchProgress(stage)
  const ended = filled.then(() => producer.end(transaction, result))
  const wanted = steps[step]
  await simulation.runUntil(() => {
    const { appended, committed, markers } = progress()
    return appended >= wanted.appended && committed >= wanted.committed && markers >= wanted.markers
  })
  simulation.network.healAll()
  assert.deepEqual(progress(), wanted)
  return { ended, progress }
}

function watchProgress(stage: Stage): () => Progress {
  const coordinator = stage.leader('coordinator')
  const start = coordinator.log.logEndOffset
  const members = (['partition', 'other partition', 'group'] as const).map((role) => stage.leader(role))
  const markerOffsets = members.map(({ log }) => log.logEndOffset)
  return () => ({
    appended: coordinator.log.logEndOffset - start,
    committed: coordinator.highWatermark - start,
    markers: members.filter(({ highWatermark }, i) => highWatermark > markerOffsets[i]!).length,
  })
}
