/** Runs scenarios, given as arguments. `run.ts` starts this in namespaces of its own, in which the machines end with it. */
import { Machines } from './machines.ts'
import {
  brokenLogins,
  brokenWrites,
  correctedFolder,
  olderFolder,
  previousRelease,
  refusedSettings,
} from './mistakes.ts'
import { installScript, installScriptAgain, runbooks } from './one-host.ts'
import { openOperator } from './operator.ts'
import { full, short, takeover } from './scenarios.ts'
import { newAuthority, newPasswords } from './secrets.ts'

const scenarios = {
  short,
  full,
  takeover,
  installScript,
  installScriptAgain,
  runbooks,
  refusedSettings,
  brokenLogins,
  brokenWrites,
  correctedFolder,
  olderFolder,
  previousRelease,
  newPasswords,
  newAuthority,
}
export type Scenario = keyof typeof scenarios

const [settings = '', ...names] = process.argv.slice(2)
const { folder, cgroup, programs } = JSON.parse(settings)
const operator = await openOperator(await Machines.create(folder, cgroup), programs)
try {
  for (const name of names) await scenarios[name as Scenario](operator)
} catch (error) {
  console.log(error)
  for (const name of operator.nodes)
    console.log(
      name,
      (await operator.machines.attempt(name, 'sudo journalctl --unit rookery --lines 25 --output cat')).stdout,
    )
  process.exitCode = 1
}
await operator.close()
process.exit()
