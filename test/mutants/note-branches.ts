/** A setup file. It adds each test's branches and processor time to vitest's report. */
import { existsSync, writeFileSync } from 'node:fs'
import { afterEach, beforeEach } from 'vitest'

// For `WorkingCopy`, which kills a run that hangs.
writeFileSync('worker.pid', `${process.pid}`)
if (existsSync('timed-out')) throw new Error('The run has timed out')

let began = process.cpuUsage()

beforeEach(() => {
  began = process.cpuUsage()
})

afterEach(({ task }) => {
  const { branchesRun = new Uint8Array() } = globalThis as { branchesRun?: Uint8Array }
  const branches: number[] = []
  for (let at = branchesRun.indexOf(1); at >= 0; at = branchesRun.indexOf(1, at + 1)) branches.push(at)
  branchesRun.fill(0)
  const { user, system } = process.cpuUsage(began)
  Object.assign(task.meta, { branches, cpuMs: Math.ceil((user + system) / 1000) })
})
