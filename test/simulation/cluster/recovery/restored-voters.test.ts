import { expect, test } from 'vitest'
import type { Machine } from '../../simulator/cluster/machine.ts'
import { nodeNames } from '../../simulator/cluster/world.ts'
import { Stage } from '../bad-disks/stage.ts'

async function startVoters(seed: number): Promise<Stage> {
  const stage = await Stage.create({ seed }, [nodeNames])
  await stage.begin(3)
  return stage
}

async function restart(stage: Stage, machine: Machine): Promise<void> {
  machine.start()
  await stage.untilWhole()
}

async function expectAllRecords(stage: Stage): Promise<void> {
  await stage.untilWhole()
  await stage.finish('every partition takes writes', stage.workload.writeToAll())
  expect(await stage.finish('every partition can be read', stage.workload.findLost())).toEqual([])
}

test('a voter that was restored from a snapshot of an earlier run waits for the node that has the newest metadata', async () => {
  const stage = await startVoters(1)
  const [one, two, three] = stage.brokers as [Machine, Machine, Machine]
  const snapshot = one.host.disk.snapshot()
  await one.stop()
  await restart(stage, one)
  await stage.finish('a write ends', stage.workload.writeToAll())
  for (const machine of [two, three, one]) await machine.stop()
  one.host.disk.rollBack(snapshot)
  await stage.startAll([one, two])
  await stage.wait(5000, 5000)
  expect([one.server.isUp, two.server.isUp]).toEqual([false, false])
  three.start()
  await expectAllRecords(stage)
})

test('voters that were stopped and copied one after the other elect the newest copy', async () => {
  const stage = await startVoters(2)
  const copies = []
  for (const machine of stage.brokers) {
    await stage.finish('a write ends', stage.workload.writeToAll())
    await machine.stop()
    copies.push(machine.host.disk.snapshot())
    await restart(stage, machine)
  }
  for (const machine of stage.brokers) machine.kill()
  for (const [index, machine] of stage.brokers.entries()) machine.host.disk.rollBack(copies[index]!)
  stage.world.watch.onHistoryLost()
  for (const machine of stage.brokers) machine.start()
  await expectAllRecords(stage)
})
