// A user's program for Windows. windows.test.ts runs it in a built copy of the checkout. It prints a line for each case.
import { deepEqual, equal, match, rejects } from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { Admin, Producer, stringSerializers } from '@platformatic/kafka'
import { startBroker, startCluster } from '../../../dist/index.js'

const main = resolve('dist/cli/main.js')
const newDirectory = () => mkdtempSync(resolve('data-'))
const clientOf = ({ brokers }) => ({ clientId: 'windows', bootstrapBrokers: brokers, retries: 30 })
const valuesOf = async (broker, topic) => (await broker.records(topic)).map(({ valueText }) => valueText)

async function using(starting, work) {
  const broker = await starting
  await work(broker).finally(() => broker.stop())
}

async function sendAndRead(broker, topic = 'orders') {
  const producer = new Producer({ ...clientOf(broker), serializers: stringSerializers, idempotent: true })
  await producer.send({ messages: [{ topic, value: topic }] }).finally(() => producer.close())
  deepEqual(await valuesOf(broker, topic), [topic])
}

async function administer(broker, work) {
  const admin = new Admin(clientOf(broker))
  await work(admin).finally(() => admin.close())
}

async function rookery(line, input = '') {
  const running = promisify(execFile)(process.execPath, [main, ...line.split(' ')])
  running.child.stdin.end(input)
  return (await running).stdout
}

/** Runs `rookery start` in `cwd`, and kills it after `work`. The test has a network of its own, so port 9092 is free. */
async function serving(cwd, args, work) {
  const node = spawn(process.execPath, [main, 'start', '--topic', 'orders', ...args], { cwd, stdio: 'inherit' })
  const exited = once(node, 'exit')
  while (!(await rookery('topics list').catch(() => '')).includes('orders')) {
    equal(node.exitCode, null)
    await sleep(500)
  }
  await work().finally(() => node.kill())
  await exited
}

const cases = {
  'a broker in memory': () => using(startBroker({ topics: ['orders:3'] }), sendAndRead),
  'a cluster in memory': () => using(startCluster({ topics: ['orders:3'] }), sendAndRead),
  async 'a restart on disk, with topics that differ only by case and a deleted one'() {
    const storage = newDirectory()
    await using(startBroker({ storage, topics: ['orders', 'old:8'] }), async (broker) => {
      await sendAndRead(broker, 'old')
      await administer(broker, async (admin) => {
        await rejects(admin.createTopics({ topics: ['Orders'] }), (error) => {
          return /only by case/.test(error.findBy('apiId', 'INVALID_TOPIC_EXCEPTION').serverErrorMessage)
        })
        await admin.deleteTopics({ topics: ['old'] })
      })
      await sendAndRead(broker)
    })
    await using(startBroker({ storage }), async (broker) => deepEqual(await valuesOf(broker, 'orders'), ['orders']))
  },
  async 'rookery start after a kill, when another process has its pid'() {
    const cwd = newDirectory()
    await serving(cwd, [], () => rookery('produce orders', 'tea\r\n'))
    const lock = join(cwd, 'data', '.lock')
    writeFileSync(lock, JSON.stringify({ ...JSON.parse(readFileSync(lock, 'utf8')), pid: process.pid }))
    await serving(cwd, [], async () => match(await rookery('consume orders --from beginning --exit'), /^tea\r?\n$/))
  },
  'rookery start --nodes 3': () =>
    serving(newDirectory(), ['--nodes', '3'], async () => {
      await rookery('produce orders', 'tea\n')
      match(await rookery('cluster'), /3 nodes/)
    }),
}

for (const [name, work] of Object.entries(cases)) {
  const outcome = await work().then(
    () => 'ok',
    (error) => error.stack,
  )
  process.stdout.write(`case ${name}: ${outcome}\n`)
}
process.exit()
