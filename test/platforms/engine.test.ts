/**
 * The image and the compose files on a real Docker engine. ROOKERY_TEST_DOCKER_HOST names the engine, so that no test
 * uses a developer's own by accident. The first test builds the image `rookery` for the others.
 * The ports 9092 to 9096, 9090, 9644 and 29092 must be free.
 */
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { until } from '../support/condition.ts'
import { readmeExample } from '../support/manual/readme.ts'
import { builtApps } from '../support/processes/peers.ts'
import { rookeryMain, runProgram, startProgram } from '../support/processes/programs.ts'
import { checkout } from './docker-files.ts'
import { publicServices } from './public-services.ts'

const host = process.env.ROOKERY_TEST_DOCKER_HOST
const timeout = 900_000

type Line = string | readonly string[]

function attempt(line: Line, input = '') {
  const args = typeof line === 'string' ? line.split(' ') : line
  return runProgram('docker', args, { cwd: checkout, env: { DOCKER_HOST: host }, input, timeoutMs: timeout })
}

async function docker(line: Line, input?: string): Promise<string> {
  const { exitCode, stdout, output } = await attempt(line, input)
  expect(exitCode, output).toBe(0)
  return stdout
}

/** The arguments of each `docker` command in an example of the manual. */
const manualLines = (mark: string) =>
  readmeExample(mark, '')
    .trim()
    .replaceAll(/^docker /gm, '')
    .split('\n')

/** Returns the id of a container that lives until the end of the test. */
async function runContainer(...args: string[]): Promise<string> {
  const id = (await docker(['run', '--detach', ...args.flatMap((each) => each.split(' '))])).trim()
  onTestFinished(async () => void (await docker(`rm --force --volumes ${id}`)), timeout)
  return id
}

/** Returns the start of a command line for the compose file, whose services are removed at the end of the test. */
function composeOf(name: string): string {
  const compose = `compose --project-name rookery-test -f docker/${name}`
  onTestFinished(async () => void (await docker(`${compose} down --volumes --timeout 1`)), timeout)
  return compose
}

function untilPrints(line: Line, expected: RegExp): Promise<void> {
  return until(async () => expected.test((await attempt(line)).stdout), `${line} prints ${expected}`, 300_000, 1000)
}

async function consumeOnHost(port: number): Promise<string> {
  const args = `consume orders --from beginning --exit -b localhost:${port}`.split(' ')
  const { stdout, stderr } = await runProgram(process.execPath, [rookeryMain, ...args])
  return stdout || stderr
}

describe.runIf(host)('on a Docker engine', { timeout }, () => {
  test("the manual's commands build and run the image", async () => {
    const [build, run] = manualLines('image') as [string, string]
    await docker(build)
    onTestFinished(async () => void (await docker('volume rm --force rookery-test')), timeout)
    const id = await runContainer(run.replace('run ', '').replace('-v rookery:', '-v rookery-test:'))
    await docker(`exec ${id} rookery health --wait 300`)
    await docker(`exec -i ${id} rookery produce orders`, 'tea\n')
    expect(await consumeOnHost(9092)).toBe('tea\n')
  })

  test('the image runs with any user id of group 0, on another port, with the console', async () => {
    const ports = '-p 127.0.0.1:29092:9092 -p 127.0.0.1:9644:9644'
    const variables = '-e ROOKERY_ADVERTISED_LISTENERS=PLAINTEXT://localhost:29092 -e ROOKERY_HTTP_PASSWORD=secret'
    const id = await runContainer('--user 12345:0', ports, variables, 'rookery')
    await docker(`exec ${id} rookery health --wait 300`)
    await docker(`exec -i ${id} rookery produce orders`, 'tea\n')
    expect(await consumeOnHost(29092)).toBe('tea\n')
    const page = await fetch('http://127.0.0.1:9644', { headers: { authorization: 'Bearer secret' } })
    expect([page.status, page.headers.get('content-type')]).toEqual([200, expect.stringContaining('html')])
  })

  test("a second container on the same network starts without the image's HTTP port", async () => {
    const first = await runContainer('rookery')
    await docker(`exec ${first} rookery health --wait 300`)
    const second = await runContainer(`--network container:${first} rookery start --port 0`)
    await untilPrints(`logs ${second}`, /http listener not opened.*"serving"/s)
  })

  test("bench measures another container, as the image's user and with a read-only root", async () => {
    await docker('network create rookery-test')
    onTestFinished(async () => void (await docker('network rm rookery-test')), timeout)
    const advertised = '-e ROOKERY_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092'
    const id = await runContainer('--network rookery-test --network-alias kafka', advertised, 'rookery')
    await docker(`exec ${id} rookery health --wait 300`)
    const bench = 'bench -b kafka:9092 --rate 100 --duration 3s --partitions 2 --processes 2 --json'
    const result = JSON.parse(await docker(`run --rm --read-only --network rookery-test rookery ${bench}`))
    expect(result).toMatchObject({ error: null, processes: 2, records: { failed: 0, lost: 0, duplicated: 0 } })
    expect(result.records.acknowledged).toBeGreaterThanOrEqual(300)
    expect(result.steps.at(-1)).toMatchObject({ targetRate: 100, endToEndMs: { p99: expect.any(Number) } })
    expect(await docker(`exec ${id} rookery topics list`)).not.toContain('rookery-bench')
  })

  test.each(publicServices)('the image replaces $image in a public compose file', async (service) => {
    const variables = Object.entries(service.environment).map(([name, value]) => `-e ${name}=${value}`)
    const volume = service.volume === undefined ? [] : [`-v ${service.volume}`]
    const published = service.addresses.flatMap((address) => /^localhost:(\d+)$/.exec(address)?.[1] ?? [])
    const ports = published.map((port) => `-p 127.0.0.1:${port}:${port}`)
    const id = await runContainer('--hostname kafka', ...variables, ...volume, ...ports, 'rookery')
    const healthCheck = ['exec', id, 'sh', '-c', `${service.healthCheck ?? 'rookery health'} && echo passed`]
    await untilPrints(healthCheck, /^passed$/m)

    // An init container passes its script to the entrypoint.
    const tool = (name: string) =>
      `${service.toolPath.replace('*', name)} --bootstrap-server ${service.addresses[0]} --topic orders`
    const script = [
      'nc -z localhost 9092',
      `echo tea | ${tool('console-producer')}`,
      `${tool('console-consumer')} --from-beginning --max-messages 1`,
      `${tool('topics')} --describe`,
    ]
    const init = ['run', '--rm', '--network', `container:${id}`, 'rookery', 'sh', '-c', script.join(' && ')]
    expect(await docker(init)).toMatch(new RegExp(`^tea\nTopic: orders.*PartitionCount: ${service.partitionCount}\t`))
    for (const port of published) expect(await consumeOnHost(Number(port))).toBe('tea\n')
    expect(await docker(`exec ${id} find ${service.volume ?? '/var/lib/rookery'}`)).toMatch(/orders-\d\/\d+\.log$/m)
    await docker(`stop --time 120 ${id}`)
    expect(await docker(`wait ${id}`)).toBe('0\n')
  })

  test('a directory that root owns is refused with the user id', async () => {
    const { output } = await attempt('run --rm --tmpfs /var/lib/rookery:mode=755 rookery')
    expect(output).toContain('chown -R 10001')
  })

  test("Testcontainers' Kafka module starts the image", async () => {
    await docker('tag rookery rookery:8.0.0')
    const env = { DOCKER_HOST: host, TESTCONTAINERS_RYUK_DISABLED: 'true' }
    const user = startProgram(process.execPath, [join(builtApps, 'testcontainers/main.cjs'), 'rookery:8.0.0'], { env })
    onTestFinished(async () => {
      user.endInput()
      await user.ended()
    })
    await user.until(() => user.lines().length > 0, 'the container is started', timeout)
    const address = user.lines()[0]!
    const run = (...args: string[]) =>
      runProgram(process.execPath, [rookeryMain, ...args, '-b', address], { input: 'tea\n' })
    // The module can resolve before the broker listens.
    await until(async () => (await run('topics', 'list')).exitCode === 0, 'the broker serves', 120_000)
    await run('produce', 'orders')
    expect(await consumeOnHost(Number(address.split(':')[1]))).toBe('tea\n')
  })

  test.each(['compose.yaml', 'compose-three.yaml', 'compose-roles.yaml'])(
    '%s serves commands in a container and clients on the host',
    async (name) => {
      const compose = composeOf(name)
      await docker(manualLines('compose')[0]!.replace('compose -f docker/compose-three.yaml', compose))
      const broker = (await docker(`${compose} config --services`))
        .split('\n')
        .filter((each) => /^(rookery|broker)/.test(each))
        .sort()
        .at(-1)
      await docker(`${compose} exec -T ${broker} rookery produce orders`, 'tea\n')
      await docker(`${compose} exec -T ${broker} rookery doctor`)
      expect(await consumeOnHost(9092)).toBe('tea\n')
    },
  )

  test('Prometheus in compose scrapes all three nodes', async ({ skip }) => {
    const compose = composeOf('compose-three.yaml -f docker/compose-prometheus.yaml')
    const pulled = await attempt(`${compose} pull --policy missing prometheus`)
    skip(pulled.exitCode !== 0, "the engine lacks Prometheus's image, and cannot pull it")
    await docker(manualLines('compose-prometheus')[0]!.replace('compose', 'compose --project-name rookery-test'))
    const upCount = async () => {
      const response = await fetch(`http://127.0.0.1:9090/api/v1/query?query=${encodeURIComponent('sum(up)')}`)
      return ((await response.json()) as { data: { result: { value: [number, string] }[] } }).data.result[0]?.value[1]
    }
    await expect.poll(upCount, { timeout: 120_000, interval: 1000 }).toBe('3')
  })

  test('a node without its peers is live but not ready, and the others serve', async () => {
    const compose = composeOf('compose-three.yaml')
    const inNode = (id: number, line: string) => `${compose} exec -T rookery-${id} rookery ${line}`
    await docker(`${compose} up --detach --no-build --no-deps rookery-1`)
    await untilPrints(inNode(1, 'health --json'), /waiting for the metadata quorum/)
    await docker(inNode(1, 'health --live'))

    await docker(`${compose} up --wait --no-build`)
    await docker(inNode(1, 'produce orders'), 'tea\n')
    const third = (await docker(`${compose} ps --quiet rookery-3`)).trim()
    await docker(`network disconnect rookery-test_default ${third}`)
    await untilPrints(inNode(3, 'health --json'), /"ok": ?false/)
    await docker(inNode(3, 'health --live'))
    await untilPrints(inNode(1, 'health --rolling --json'), /lose its majority/)
    await docker(inNode(1, 'produce orders'), 'milk\n')

    await docker(`network connect --alias rookery-3 rookery-test_default ${third}`)
    await docker(inNode(3, 'health --rolling --wait 300'))
    expect(await consumeOnHost(9092)).toBe('tea\nmilk\n')
  })
})
