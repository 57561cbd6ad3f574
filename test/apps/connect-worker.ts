/** A worker of Kafka Connect that has Debezium and MirrorMaker, and a PostgreSQL for it. Both end with the test. */
import { globSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { freePorts } from '../support/processes/free-ports.ts'
import { runProgram, startProgram } from '../support/processes/programs.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { appTimeoutMs, asText, kill, startJava } from './programs.ts'

export const polling = { timeout: appTimeoutMs, interval: 300 }

/** The settings of a worker whose sources write exactly once. */
export function workerSettings(bootstrapServers: string, url: string): string {
  return asText([
    `bootstrap.servers=${bootstrapServers}`,
    `listeners=${url}`,
    'group.id=connect',
    'exactly.once.source.support=enabled',
    'plugin.discovery=service_load',
    'scheduled.rebalance.max.delay.ms=0',
    ...['key', 'value'].map((part) => `${part}.converter=org.apache.kafka.connect.storage.StringConverter`),
    ...['config', 'offset', 'status'].flatMap((store) => [
      `${store}.storage.topic=connect-${store}`,
      `${store}.storage.replication.factor=1`,
    ]),
  ])
}

export async function startConnect({ bootstrapServers }: { readonly bootstrapServers: string }) {
  const folder = await temporaryFolder()
  const [url, settings] = [`http://127.0.0.1:${(await freePorts(1))[0]}`, join(folder.path, 'worker.properties')]
  await writeFile(settings, workerSettings(bootstrapServers, url))
  const worker = startJava('debezium', folder.path, ['org.apache.kafka.connect.cli.ConnectDistributed', settings])
  onTestFinished(async () => {
    await kill(worker)
    await folder[Symbol.asyncDispose]()
  })
  const call = async (path: string, request?: RequestInit) => {
    const response = await fetch(url + path, request)
    return `${response.status} ${await response.text()}`
  }
  await expect.poll(() => call('/health').catch(() => worker.stderr), polling).toMatch(/^200 /)
  return {
    async add(name: string, config: object) {
      const request = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: JSON.stringify(config) }
      await expect.poll(() => call(`/connectors/${name}/config`, request), polling).toMatch(/^20[01] /)
    },
    status: (name: string) => call(`/connectors/${name}/status`),
    async stop() {
      worker.kill('SIGTERM')
      await worker.ended()
    },
  }
}

export async function startPostgres() {
  const bin = globSync('/usr/lib/postgresql/*/bin').at(-1)
  if (bin === undefined) throw new Error('PostgreSQL is missing; `scripts/install-peers.sh --long` brings it')
  const [folder, port] = [await temporaryFolder(), String((await freePorts(1))[0])]
  const succeeds = async (command: string, args: string[]) => {
    const { exitCode, output } = await runProgram(command, args)
    expect(exitCode, output).toBe(0)
  }
  // PostgreSQL refuses to run as root.
  const owner = process.getuid!() === 0 ? ['--reuid=postgres', '--regid=postgres', '--clear-groups'] : []
  if (owner.length > 0) await succeeds('chown', ['postgres', folder.path])
  await succeeds('setpriv', [...owner, `${bin}/initdb`, '-D', folder.path, '-U', 'postgres', '-A', 'trust', '-N'])
  const address = ['-h', '127.0.0.1', '-p', port]
  const server = startProgram('setpriv', [
    ...owner,
    `${bin}/postgres`,
    '-D',
    folder.path,
    ...address,
    '-k',
    '',
    '-F',
    '-c',
    'wal_level=logical',
  ])
  onTestFinished(async () => {
    server.kill('SIGQUIT')
    await server.ended()
    await folder[Symbol.asyncDispose]()
  })
  await server.until(({ stderr }) => stderr.includes('ready to accept'), 'PostgreSQL serves')
  return { port, sql: (text: string) => succeeds(`${bin}/psql`, [...address, '-U', 'postgres', '-c', text]) }
}
