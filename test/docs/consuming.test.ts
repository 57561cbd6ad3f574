/** The programs of the guide on consuming, each started several times against one broker. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { test } from 'vitest'
import { type Broker, startBroker } from '../../src/index.ts'
import { until } from '../support/condition.ts'
import { makeExampleProject } from '../support/manual/example-project.ts'
import { readmeExample } from '../support/manual/readme.ts'
import { runProgram, startProgram } from '../support/processes/programs.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

interface Run {
  broker: Broker
  cwd: string
  stdout: string
}

async function printed({ stdout }: Run) {
  return [...stdout.matchAll(/^invoice (\w)/gm)].map(([, item]) => item)
}

async function inDatabase({ cwd }: Run) {
  using db = new DatabaseSync(join(cwd, 'billing.db'), { timeout: 10_000 })
  return db
    .prepare('SELECT item FROM invoices')
    .all()
    .map(({ item }) => item)
}

async function inTopic({ broker }: Run) {
  return (await broker.records('invoices')).map(({ valueJson }) => valueJson.item)
}

async function project(name: string) {
  const stack = new AsyncDisposableStack()
  const { path: cwd } = stack.use(await temporaryFolder())
  // With a manual clock only the killed member's session ends, however slow the machine is.
  const broker = stack.use(await startBroker({ topics: ['orders', 'invoices'], clock: 'manual' }))
  await makeExampleProject(cwd)
  for (const each of ['setup.mjs', name])
    await writeFile(join(cwd, each), readmeExample(`file=${each}`, broker.bootstrapServers))
  const order = (items: string) =>
    broker.produce(
      'orders',
      [...items].map((item) => ({ key: 'anna', value: { item } })),
    )

  /** Runs the program until the group has no lag, ends it as Ctrl-C does, and returns its output. */
  const catchUp = async () => {
    const program = startProgram(process.execPath, [name], { cwd })
    stack.defer(() => void program.kill('SIGKILL'))
    const isCaughtUp = () =>
      broker.waitForCatchUp('billing').then(
        () => true,
        () => false,
      )
    await until(isCaughtUp, 'the group has no lag')
    program.kill('SIGINT')
    const { exitCode, output, stdout } = await program.ended()
    if (exitCode !== 0) throw new Error(`${name} has ended with ${exitCode}: ${output}`)
    return stdout
  }
  return Object.assign(stack, { cwd, broker, order, catchUp })
}

test.concurrent.for([
  ['at-most-once.mjs', 'abde', printed],
  ['at-least-once.mjs', 'abccde', printed],
  ['offset-with-output.mjs', 'abcde', inDatabase],
  ['transaction.mjs', 'abcde', inTopic],
] as const)(
  '%s, stopped after order b and killed at order c, invoices %s',
  async ([name, expected, read], { expect }) => {
    await using made = await project(name)
    const { cwd, broker, order, catchUp } = made
    const crash = "if (record.json().item === 'c') process.kill(process.pid, 'SIGKILL')"
    await writeFile(join(cwd, 'crashing.mjs'), readmeExample(`file=${name}`, '').replace(/\/\/ A crash here.*/, crash))

    await order('ab')
    let stdout = await catchUp()
    await order('cde')
    const killed = await runProgram(process.execPath, ['crashing.mjs'], { cwd })
    expect(killed.exitCode, killed.output).toBeNull()
    await broker.clock.advance(46_000)
    stdout += killed.stdout + (await catchUp())
    expect((await read({ broker, cwd, stdout })).join('')).toBe(expected)
  },
)

test.concurrent.for(['concurrent.mjs', 'batches.mjs'])('%s goes on after a restart', async (name, { expect }) => {
  await using made = await project(name)
  for (const items of ['abc', 'de']) {
    await made.order(items)
    expect((await printed({ ...made, stdout: await made.catchUp() })).join('')).toBe(items)
  }
})

test.concurrent('read.mjs prints the topic, and ends', async ({ expect }) => {
  await using made = await project('read.mjs')
  await made.order('ab')
  const { exitCode, stdout } = await runProgram(process.execPath, ['read.mjs'], { cwd: made.cwd })
  expect([exitCode, stdout]).toEqual([0, '0 {"item":"a"}\n1 {"item":"b"}\n'])
})
