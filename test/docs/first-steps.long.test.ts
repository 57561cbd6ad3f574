/** The first commands of the manual, as typed, beside a new clone of the last commit. */
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { startBroker as startEmbedded } from '../../src/index.ts'
import { inlineCommand, readmeExample, root } from '../support/manual/readme.ts'
import { freePortRange } from '../support/processes/free-ports.ts'
import { runProgram, startProgram } from '../support/processes/programs.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

const timeoutMs = 600_000

/** A directory with a clone, `rookery`, and an empty project, `shop`. */
async function prepare(cwdName: 'rookery' | 'shop') {
  const folder = await temporaryFolder()
  onTestFinished(() => folder[Symbol.asyncDispose]())
  await mkdir(join(folder.path, 'shop'))
  execFileSync('git', ['clone', '--quiet', root, join(folder.path, 'rookery')])
  const cwd = join(folder.path, cwdName)
  const port = await freePortRange(6)
  const address = `localhost:${port}`
  const PATH = process.env
    .PATH!.split(delimiter)
    .filter((path) => !path.includes('node_modules'))
    .join(delimiter)
  const env = { VITEST: '', ROOKERY_HTTP_PORT: '0', PATH }
  const run = async (script: string) => {
    const { exitCode, output } = await runProgram('sh', ['-ec', script], { cwd, env, timeoutMs })
    expect(exitCode, output).toBe(0)
    return output
  }
  /** Resolves once the script has printed `text`, with a function that presses Ctrl-C. */
  const start = async (script: string, text: string, variables: Record<string, string> = {}) => {
    // npx passes no signal on, so Ctrl-C goes to a process group.
    const program = startProgram('setsid', ['sh', '-c', script], { cwd, env: { ...env, ...variables } })
    let stopped: Promise<unknown> | undefined
    const stop = async () => {
      if (stopped === undefined) process.kill(-program.pid, 'SIGINT')
      stopped ??= program.ended()
      await stopped
    }
    onTestFinished(stop)
    await program.until(({ stdout }) => stdout.includes(text), `it prints ${text}`, timeoutMs)
    return stop
  }
  const startBroker = (script: string) => start(script, address, { ROOKERY_LISTENERS: `PLAINTEXT://${address}` })
  return { cwd, env, port, address, run, start, startBroker }
}

test('a new clone starts a broker twice, starts a cluster, and runs tests', { timeout: timeoutMs }, async () => {
  const { port, address, run, start, startBroker } = await prepare('rookery')
  const [npmStart = '', npmTest = ''] = readmeExample('clone', '').replace(/ *#.*/g, '').split('\n')
  const rookery = inlineCommand('npm run -s rookery --')
  for (const values of ['tea\n', 'tea\ntea\n']) {
    const stop = await startBroker(npmStart)
    await run(`echo tea | ${rookery} produce orders -b ${address}`)
    expect(await run(`${rookery} consume orders --from beginning --exit -b ${address}`)).toContain(values)
    await stop()
  }
  await start(`${inlineCommand('npm start -- --nodes 3')} --port ${port}`, '"serving"')
  expect(await run(`${rookery} cluster -b ${address}`)).toContain('3 nodes')
  // The gate runs all of them.
  expect(await run(`${npmTest} -- test/smoke/leader-failover.test.ts`)).toContain('1 passed')
})

test('on Node 20, a new clone says in one line which Node it needs, and installs nothing', {
  timeout: timeoutMs,
}, async () => {
  const { cwd, env } = await prepare('rookery')
  const oldNode = join(cwd, '../old-node')
  execFileSync('npm', ['install', '--prefix', oldNode, '--no-save', `node-${process.platform}-${process.arch}@20`])
  const PATH = [join(oldNode, 'node_modules/.bin'), env.PATH].join(delimiter)
  for (const script of ['start', 'test']) {
    const { exitCode, stderr } = await runProgram('npm', ['--silent', script], { cwd, env: { ...env, PATH } })
    expect([exitCode, stderr]).toEqual([
      2,
      expect.stringMatching(/^Node 26 or newer is needed, and this is Node 20\..*\n$/),
    ])
  }
  expect(existsSync(join(cwd, 'node_modules'))).toBe(false)
})

test('a new project installs Rookery, passes its first test and runs a job twice', { timeout: timeoutMs }, async () => {
  const { cwd, address, run, start, startBroker } = await prepare('shop')
  for (const name of ['first.test.ts', 'failover.mjs', 'remind.mjs']) {
    await writeFile(join(cwd, name), readmeExample(`file=${name}`, address))
  }
  await run(`npm init --yes\n${readmeExample('install', '')}`)
  expect(await run(`${inlineCommand('npx vitest run')} --test-timeout=60000`)).toContain('1 passed')
  expect(await run(inlineCommand('node failover.mjs'))).toContain('tea\n')
  for (const _ of [1, 2]) {
    const stopBroker = await startBroker(readmeExample('start', ''))
    const stopJob = await start(inlineCommand('node remind.mjs'), 'Reminding anna\n')
    await stopJob()
    await stopBroker()
  }
})

test('a new project installs Rookery as "Getting started" says', { timeout: timeoutMs }, async () => {
  const { run, startBroker } = await prepare('shop')
  await run(`npm init --yes\n${readmeExample('install-broker', '')}`)
  const stopBroker = await startBroker(readmeExample('start', ''))
  await stopBroker()
})

test('a new project installs the small package, and uses it', { timeout: timeoutMs }, async () => {
  const { cwd, run } = await prepare('shop')
  await using broker = await startEmbedded({ topics: ['orders'] })
  await writeFile(join(cwd, 'admin.mjs'), readmeExample('file=admin.mjs', broker.bootstrapServers))
  await run(`npm init --yes\n${readmeExample('install-client', '')}`)
  expect(await run(`${process.execPath} admin.mjs`)).toContain('orders 0 lag 0')
})
