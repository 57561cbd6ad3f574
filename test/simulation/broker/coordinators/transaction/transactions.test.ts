import { describe, expect, onTestFinished, test } from 'vitest'
import { nodeNames } from '../../../simulator/cluster/world.ts'
import { hasThreads } from '../../../simulator/node/threads.ts'
import { transactionBugs } from './bugs.ts'
import { roles, Stage } from './stage.ts'
import { runToStep, type Step, steps } from './steps.ts'

/** The scripts must hold for any seed. */
const seed = Number(process.env.ROOKERY_TRANSACTION_SEED ?? 1)
const timeout = 3_600_000

const cases = (['coordinator', 'partition', 'group'] as const).flatMap((role) =>
  ([1, 2] as const).flatMap((version) => (['commit', 'abort'] as const).map((result) => ({ role, version, result }))),
)

describe.each(Object.keys(steps) as Step[])('a transaction at the step "%s"', { timeout }, (step) => {
  const index = Object.keys(steps).indexOf(step)
  // The gate has one step before the result is committed, and one after that.
  const tags = step === 'Prepare appended' || step === 'one marker of several' ? [] : ['long']

  test('ends as its client asks when a leader is killed', { tags }, async () => {
    const stage = await Stage.start({ seed, separateRoles: false, threads: hasThreads(index) })
    for (const { role, version, result } of cases) {
      const { ended } = await runToStep(stage, step, version, result)
      const losesPower = stage.world.random.float() < 0.5
      stage.server(role).end(losesPower)
      expect(await stage.run(ended), `${role}, version ${version}, ${result}`).toBe(true)
    }
    await stage.verify()
  })

  test('ends as its client asks when a leader moves', { tags: 'long' }, async () => {
    const stage = await Stage.start({ seed, separateRoles: true })
    const { random, simulation } = stage.world
    for (const { role, version, result } of cases) {
      const { ended, progress } = await runToStep(stage, step, version, result)
      stage.freeze()
      await stage.read()
      const successor = nodeNames.filter((node) => node !== roles[role].node)[random.int(2)]!
      await stage.prefer(role, successor)
      expect(progress()).toEqual(steps[step])
      await stage.elect(role, successor)
      simulation.network.healAll()
      expect(await stage.run(ended), `${role}, version ${version}, ${result}`).toBe(true)
    }
    await stage.verify()
  })
})

describe.each(Object.entries(transactionBugs))('the script for "%s"', { timeout }, (_name, bug) => {
  async function play(): Promise<void> {
    const stage = await Stage.start({ seed, separateRoles: true, settings: bug.settings ?? [] })
    await bug.script(stage)
    await stage.verify()
  }

  test('passes without the bug', play)

  test('finds the bug', { tags: 'long' }, async () => {
    onTestFinished(bug.install())
    await expect(play()).rejects.toThrow(`${bug.property}: `)
  })
})
