/**
 * The image and the compose files on a real Docker engine. ROOKERY_TEST_DOCKER_HOST names the engine, so that no test
 * uses a developer's own by accident. Build the image `rookery` there first. The ports 9092 to 9096, 9644 and 29092 must be free.
 */
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { until } from '../support/condition.ts'
import { builtApps } from '../support/peers.ts'
import { rookeryMain, runProgram, startProgram } from '../support/programs.ts'
import { checkout } from './docker-files.ts'

const host = process.env.ROOKERY_TEST_DOCKER_HOST
const timeout = 900_000

const attempt = (line: string, input = '') =>
  runProgram('docker', line.split(' '), { cwd: checkout, env: { DOCKER_HOST: host }, input, timeoutMs: timeout })

async function docker(line: string, input?: string): Promise<string> {
  const { exitCode, stdout, output } = await attempt(line, input)
  expect(exitCode, output).toBe(0)
  return stdout
}

async function consumeOnHost(port: number): Promise<string> {
  const args = `consume orders --from beginning --exit -b localhost:${port}`.split(' ')
  const { stdout, stderr } = await runProgram(process.execPath, [rookeryMain, ...args])
  return stdout || stderr
}

describe.runIf(host)('on a Docker engine', { timeout }, () => {
  test('the image runs with any user id of group 0, on another port, with the console', async () => {
    const ports = '-p 127.0.0.1:29092:9092 -p 127.0.0.1:9644:9644'
    const variables = '-e ROOKERY_ADVERTISED_LISTENERS=PLAINTEXT://localhost:29092 -e ROOKERY_HTTP_PASSWORD=secret'
    const id = (await docker(`run --detach --user 12345:0 ${ports} ${variables} rookery`)).trim()
    onTestFinished(async () => void (await docker(`rm --force --volumes ${id}`)))
    await docker(`exec ${id} rookery health --wait 300`)
    await docker(`exec -i ${id} rookery produce orders`, 'tea\n')
    expect(await consumeOnHost(29092)).toBe('tea\n')
    const page = await fetch('http://127.0.0.1:9644', { headers: { authorization: 'Bearer secret' } })
    expect([page.status, page.headers.get('content-type')]).toEqual([200, expect.stringContaining('html')])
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

  test.each(['compose.yaml', 'compose-three.yaml'])(
    '%s serves commands in a container and clients on the host',
    async (name) => {
      const compose = `compose --project-name rookery-test -f docker/${name}`
      onTestFinished(async () => void (await docker(`${compose} down --volumes`)), timeout)
      await docker(`${compose} up --wait --no-build`)
      const broker = (await docker(`${compose} config --services`))
        .split('\n')
        .filter((each) => /^rookery/.test(each))
        .sort()
        .at(-1)
      await docker(`${compose} exec -T ${broker} rookery produce orders`, 'tea\n')
      await docker(`${compose} exec -T ${broker} rookery doctor`)
      expect(await consumeOnHost(9092)).toBe('tea\n')
    },
  )
})
