import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Broker, startBroker } from '../../src/index.ts'
import { makeExampleProject } from '../support/manual/example-project.ts'
import { readmeExample, root } from '../support/manual/readme.ts'
import { BrokerProcess } from '../support/processes/broker-process.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { runProgram, startProgram } from '../support/processes/programs.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

// These run on the bundle. package.test.ts runs some of them from the installed package too.

let folder: Awaited<ReturnType<typeof temporaryFolder>>
let broker: Broker
beforeAll(async () => {
  folder = await temporaryFolder()
  await makeExampleProject(folder.path)
  broker = await startBroker()
})
afterAll(async () => {
  await broker.stop()
  await folder[Symbol.asyncDispose]()
})

async function runFile(name: string): Promise<string> {
  const path = join(folder.path, name)
  await writeFile(path, readmeExample(`file=${name}`, broker.bootstrapServers))
  const { exitCode, output } = await runProgram(process.execPath, [path])
  expect(exitCode, output).toBe(0)
  return output
}

test("the manual's first example program writes and reads its record, also a second time", async () => {
  expect(await runFile('hello.mjs')).toMatch(/^de hallo\n/m)
  expect(await runFile('hello.mjs')).toMatch(/^de hallo\nde hallo\n/m)
})

test("README's first program reads its record after the leader is killed", async () => {
  expect(await runFile('failover.mjs')).toMatch(/^tea\n/m)
})

const firstJobPrograms = [
  ['remind.mjs', 'Reminding anna'],
  ['worker.mjs', 'Sending to anna'],
] as const

test.for(firstJobPrograms)('%s runs its job, also after a restart', async ([name, line]) => {
  await using own = await startBroker()
  const path = join(folder.path, name)
  await writeFile(path, readmeExample(`file=${name}`, own.bootstrapServers))
  for (const done of [1, 2]) {
    const program = startProgram(process.execPath, [path])
    try {
      await program.until(({ stdout }) => stdout !== '', 'the job runs')
      expect(await own.waitForQueue('emails', 'emails', { timeoutMs: 60_000 })).toMatchObject({ done })
      expect(program.stdout).toBe(`${line}\n`)
    } finally {
      program.kill('SIGINT')
      await program.ended()
    }
  }
})

test.for(firstJobPrograms)('%s runs its job beside `rookery start` too', async ([name, line]) => {
  await using data = await temporaryFolder()
  await using node = await BrokerProcess.start({ folder: data.path })
  const [path, text] = [join(folder.path, name), readmeExample(`file=${name}`, node.bootstrapServers)]
  expect(text).not.toMatch(/from:|deadLetters/)
  await writeFile(path, text)
  const program = startProgram(process.execPath, [path])
  try {
    await program.until(({ stdout }) => stdout !== '', 'the job runs')
    expect([program.stdout, program.stderr]).toEqual([`${line}\n`, ''])
  } finally {
    program.kill('SIGINT')
    await program.ended()
  }
})

test('the delayed and cron jobs leave only the digest, also when they are added again', async () => {
  await using own = await startBroker({ topics: ['emails'] })
  const path = join(folder.path, 'delayed.mjs')
  const opening = readmeExample('file=worker.mjs', own.bootstrapServers).split('await queue.add')[0]
  const ending = 'console.log((await queue.counts()).scheduled)\nawait queue.close()'
  await writeFile(path, `${opening}${readmeExample('delayed-jobs', '')}${ending}`)
  for (const _ of [1, 2])
    expect(await runProgram(process.execPath, [path])).toMatchObject({ exitCode: 0, stdout: '1\n' })
})

test('the unique, tracked and limited jobs of the guide do what their comments say', async () => {
  await using own = await startBroker({ topics: ['emails'] })
  const path = join(folder.path, 'ids.mjs')
  const opening = readmeExample('file=worker.mjs', own.bootstrapServers).split('await queue.add')[0]
  const blocks = [
    readmeExample('unique-jobs', ''),
    readmeExample('tracked-jobs', own.bootstrapServers),
    readmeExample('group-limits', ''),
  ]
  const ending = 'await Promise.all([worker.stop(), queue.close(), tracked.close()])'
  await writeFile(path, [opening, ...blocks, ending].join('\n'))
  expect(await runProgram(process.execPath, [path])).toMatchObject({
    exitCode: 0,
    stdout: "{ url: '/5.pdf' }\ndone\nended\n",
  })
  expect(await own.records('emails')).toHaveLength(1)
})

test('the guide lists and retries failed jobs from code', async () => {
  await using own = await startBroker({ topics: ['emails'] })
  const path = join(folder.path, 'listed.mjs')
  const opening = readmeExample('file=worker.mjs', own.bootstrapServers).split('await work(')[0]
  const failing = `const worker = await work({ ...emails, onError() {} }, (job) => job.reject('Mailbox is full'))
    while (!(await queue.counts()).failed);
    await worker.stop()`
  const ending = 'console.log(retried, failures, next); await queue.close()'
  await writeFile(path, [opening, failing, readmeExample('listed-jobs', ''), ending].join('\n'))
  expect(await runProgram(process.execPath, [path])).toMatchObject({
    exitCode: 0,
    stdout: "[ 'emails-0@0' ] [] undefined\n",
  })
})

test('the guide clears a queue', async () => {
  await using own = await startBroker({ topics: ['emails'] })
  const path = join(folder.path, 'cleared.mjs')
  const opening = readmeExample('file=worker.mjs', own.bootstrapServers).split('await work(')[0]
  await writeFile(
    path,
    [opening, readmeExample('cleared-jobs', ''), 'console.log(String(cleared)); await queue.close()'].join('\n'),
  )
  expect(await runProgram(process.execPath, [path])).toMatchObject({ exitCode: 0, stdout: '1\n' })
})

test('in the recipe for keys, the jobs of one wallet do not overlap', async () => {
  await using own = await startBroker()
  const path = join(folder.path, 'wallets.mjs')
  await writeFile(path, readmeExample('file=wallets.mjs', own.bootstrapServers))
  const program = startProgram(process.execPath, [path])
  try {
    await program.until(({ stdout }) => stdout.match(/Charged \w+\n/g)?.length === 3, 'all jobs have run')
    const ofAnna = program.lines().filter((line) => line.endsWith('anna'))
    expect(ofAnna).toEqual(['Charging anna', 'Charged anna', 'Charging anna', 'Charged anna'])
  } finally {
    program.kill('SIGINT')
    await program.ended()
  }
})

test('in the recipe for priorities, an urgent job passes a backlog', async () => {
  await using own = await startBroker()
  const path = join(folder.path, 'priorities.mjs')
  await writeFile(path, readmeExample('file=priorities.mjs', own.bootstrapServers))
  const program = startProgram(process.execPath, [path])
  try {
    await program.until(({ stdout }) => stdout.includes('Reset your password\n'), 'the urgent job runs')
    expect(program.lines().indexOf('Reset your password')).toBeLessThanOrEqual(14)
  } finally {
    program.kill('SIGINT')
    await program.ended()
  }
})

test('the outbox adds each job once, although its relay dies before it has deleted a row, and one row is too large', async () => {
  await using own = await startBroker()
  await writeFile(join(folder.path, 'outbox.mjs'), readmeExample('file=outbox.mjs', own.bootstrapServers))
  const run = async (steps: string) => {
    await writeFile(join(folder.path, 'shop.mjs'), `import { placeOrder, queue, relay } from './outbox.mjs'\n${steps}`)
    return (await runProgram(process.execPath, ['shop.mjs'], { cwd: folder.path })).exitCode
  }
  const dying = 'const { add } = queue; queue.add = (...job) => add(...job).then(() => process.exit(9))'
  expect(await run(`${dying}; placeOrder('tea', 'anna'); await relay()`)).toBe(9)
  await own.waitForRecords('emails', 1, { timeoutMs: 60_000 })
  const orders = "placeOrder('x'.repeat(1_100_000), 'carl'); placeOrder('cake', 'ben')"
  expect(await run(`${orders}; await relay(); await relay(); await queue.close()`)).toBe(0)
  const records = await own.waitForRecords('emails', 2, { timeoutMs: 60_000 })
  expect(records.map(({ valueJson }) => valueJson)).toEqual([
    { to: 'anna', item: 'tea' },
    { to: 'ben', item: 'cake' },
  ])
})

test('the options of startBroker are as they are shown', async () => {
  expect(await runFile('options.ts')).toMatch(/localhost:\d+ [\w-]{22} \/.*rookery-/)
})

test('the example tests pass', async () => {
  const names = [
    'first.test.ts',
    'orders.test.ts',
    'extras.test.ts',
    'security.test.ts',
    'cluster.test.ts',
    'queue.test.ts',
  ]
  for (const name of names) {
    await writeFile(join(folder.path, name), readmeExample(`file=${name}`, broker.bootstrapServers))
  }
  await runVitest(folder.path, names, 10)
})

test('the example of a broker for a whole run passes', { tags: 'long' }, async () => {
  const project = join(folder.path, 'shared')
  await mkdir(project)
  for (const name of ['shared/vitest.config.ts', 'shared/payments.test.ts']) {
    await writeFile(join(folder.path, name), readmeExample(`file=${name}`, broker.bootstrapServers))
  }
  await runVitest(project, [], 1)
})

async function runVitest(path: string, files: readonly string[], passed: number): Promise<void> {
  const vitest = join(root, 'node_modules/vitest/vitest.mjs')
  // Of its own it has 5 s for a test, which is enough for these where little else runs.
  const patient = ['--test-timeout=60000', '--hook-timeout=60000']
  const { exitCode, output } = await runProgram(
    process.execPath,
    [vitest, 'run', '--root', path, ...patient, ...files],
    {
      env: { VITEST: '', VITEST_WORKER_ID: '', VITEST_POOL_ID: '' },
    },
  )
  expect(exitCode, output).toBe(0)
  expect(output).toContain(`${passed} passed`)
}

describeWithPeer('kcat', "the first screen's kcat", () => {
  test('writes a record and reads all', async () => {
    const { exitCode, output, stdout } = await runProgram('sh', ['-ec', readmeExample('kcat', broker.bootstrapServers)])
    expect(exitCode, output).toBe(0)
    expect(stdout).toContain('en:hello')
  })
})
