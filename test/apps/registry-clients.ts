import { join } from 'node:path'
import { expect } from 'vitest'
import { builtApps } from '../support/processes/peers.ts'
import { runProgram } from '../support/processes/programs.ts'
import { appTimeoutMs } from './programs.ts'

/** `write` puts `{ id: 7, customer: { name: CLIENT } }` into each. The program for Node has the first two clients. */
export const registryTopics = ['kafkajs', 'confluent', 'python'].flatMap((client) =>
  ['avro', 'json', 'protobuf'].map((type) => `${client}-${type}`),
)

/** `read` returns `{ reader, topic, value }` for each client and topic, with `error` in place of a value that it lacks. */
export async function runRegistryClients(
  language: 'node' | 'python',
  broker: { readonly bootstrapServers: string; readonly schemaRegistryUrl: string },
  command: 'write' | 'read',
  topics: readonly string[] = [],
): Promise<{ readonly reader: string; readonly topic: string }[]> {
  const [program, main] = language === 'node' ? [process.execPath, 'main.cjs'] : ['python3', 'main.py']
  const args = [join(builtApps, `registry-${language}`, main), broker.bootstrapServers, broker.schemaRegistryUrl]
  const { exitCode, stdout, output } = await runProgram(program, [...args, command, ...topics], {
    timeoutMs: appTimeoutMs,
  })
  expect(exitCode, output).toBe(0)
  return stdout.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line)]))
}
