/** Prepares what needs the network, runs scenarios without it, and removes what the namespaces don't take with them. */
import { mkdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { expect } from 'vitest'
import { until } from '../../support/condition.ts'
import { root } from '../../support/manual/readme.ts'
import type { Peer } from '../../support/processes/peers.ts'
import { runPeer, runProgram } from '../../support/processes/programs.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'
import type { Scenario } from './main.ts'
import type { Programs } from './operator.ts'

/** Runs `npm run package` for this machine's architecture. */
export async function buildArchive(checkout: string, ...options: readonly string[]): Promise<string> {
  const args = [join(checkout, 'scripts/package.ts'), '--arch', process.arch, ...options]
  const { exitCode, stdout, output } = await runProgram(process.execPath, args, { cwd: root, timeoutMs: 600_000 })
  expect(exitCode, output).toBe(0)
  return stdout.trim()
}

/** Prints the scenarios' figures. */
export async function runScenarios(namespaces: Peer, programs: Programs, ...names: readonly Scenario[]): Promise<void> {
  await using folder = await temporaryFolder()
  const mountPoint = / (\S+) cgroup2 /.exec(readFileSync('/proc/self/mounts', 'utf8'))![1]!
  const cgroup = join(
    mountPoint,
    /^0::(.*)/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))![1]!,
    basename(folder.path),
  )
  mkdirSync(cgroup)
  try {
    const args = [
      join(import.meta.dirname, 'main.ts'),
      JSON.stringify({ folder: folder.path, cgroup, programs }),
      ...names,
    ]
    const env = { ROOKERY_TEST_PROGRAM: process.env.ROOKERY_TEST_PROGRAM }
    // A shell is process 1, because Node would not collect the ssh of a killed command.
    const command = ['sh', '-c', '"$@"; exit', 'sh', process.execPath, ...args]
    const { exitCode, stdout, output } = await runPeer(namespaces, command, { env, timeoutMs: 1_500_000 })
    expect(exitCode, output).toBe(0)
    process.stdout.write(stdout.match(/^Figure: .*\n/gm)?.join('') ?? '')
  } finally {
    const remove = () => runProgram('find', [cgroup, '-depth', '-type', 'd', '-exec', 'rmdir', '{}', '+'])
    await until(async () => (await remove()).exitCode === 0, 'the processes of the machines have ended')
  }
}
