/** A setting that every seed changes is never tried at its default, which is what users run. */
import { expect, test } from 'vitest'
import { parseConfig } from '../../../src/foundation/config/index.ts'
import { runDisaster } from '../operations/disasters/run.ts'
import { runProcedures } from '../operations/procedures/run.ts'
import { replacing } from './cluster/replacing.ts'
import { Server } from './node/server.ts'
import { runSwarm } from './swarm/run.ts'

const seedCount = 60
/** It only lets a node with ACLs start. */
const openListenerKey = 'allow.open.controller.listener'
/** A key may differ from its default in at most this part of the seeds. */
const maxShare = 0.8

const reasons: readonly (readonly [keys: RegExp, reason: string])[] = [
  [/^(listeners|log\.dirs|controller\.(listener\.names|quorum\.voters))$/, 'They say where a node is'],
  [
    /^(log\.(retention\.check\.interval|initial\.task\.delay|cleaner\.backoff)|remote\.log\..*\.interval)\.ms$/,
    'A run lasts for seconds, and the task would never run',
  ],
  [
    /^group\.(initial\.rebalance\.delay|share\.(min\.)?heartbeat\.interval)\.ms$/,
    'A group would spend the run waiting',
  ],
  [/\.num\.partitions$/, 'Fifty partitions of an internal topic would be most of the events of a run'],
  [
    /^(log\.cleaner\.min\.cleanable\.ratio|(message|fetch)\.max\.bytes)$/,
    'A run writes kilobytes, and would never reach the limit',
  ],
  [/^auto\.create\.topics\.enable$/, 'The judges must know every topic, and clients go on asking for deleted ones'],
  [
    /^(remote\.log\.storage\..*|log\.local\.min\.free\.percent)$/,
    '--disasters tiers some topics of its source, on a tiny disk',
  ],
]

/** The keys that differ from their defaults at the first start of a node. The run goes no further. */
async function changedKeysOf(run: () => Promise<unknown>): Promise<string[]> {
  const started = Promise.withResolvers<string[]>()
  using _ = replacing(Server, 'start', (_start, _args, server) => {
    started.resolve(server.drawSettings())
    throw new Error('The settings are known')
  })
  await run().catch(() => undefined)
  const { entries } = parseConfig({ overrides: [`${openListenerKey}=true`, ...(await started.promise)] })
  const keys = [...entries].filter(([key]) => key !== openListenerKey)
  return keys.flatMap(([key, { staticText, defaultText }]) => ((staticText ?? defaultText) === defaultText ? [] : key))
}

test.each([
  ['--swarm', (seed: number) => runSwarm({ seed })],
  ['--procedures', (seed: number) => runProcedures({ seed })],
  ['--disasters', (seed: number) => runDisaster({ seed })],
])('%s leaves each setting at its default in a good part of its seeds, or a list says why not', async (_name, run) => {
  const changed: string[] = []
  for (let seed = 1; seed <= seedCount; seed++) changed.push(...(await changedKeysOf(() => run(seed))))
  const counts = [...Map.groupBy(changed, (key) => key)]
  const fixed = counts.flatMap(([key, { length }]) => (length > maxShare * seedCount ? key : []))
  expect(fixed.filter((key) => !reasons.some(([pattern]) => pattern.test(key)))).toEqual([])
})

test('the swarm leaves min.insync.replicas and replica.push.window at their defaults in a third of its seeds', async () => {
  const changed: string[] = []
  for (let seed = 1; seed <= seedCount; seed++) changed.push(...(await changedKeysOf(() => runSwarm({ seed }))))
  for (const wanted of ['min.insync.replicas', 'replica.push.window'])
    expect(changed.filter((key) => key === wanted).length, wanted).toBeLessThanOrEqual((2 / 3) * seedCount)
})
