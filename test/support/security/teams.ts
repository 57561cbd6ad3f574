/** A broker that the teams red and blue share. Each may do everything with its own prefix. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { javaProperties } from '../../../src/cli/connection/client-files.ts'
import { KafkaClient } from '../../../src/foundation/network/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { apis, buildBatch, errorName } from '../../../src/foundation/protocol/index.ts'
import type { BrokerOptions } from '../../../src/index.ts'
import { startLoggedBroker } from '../in-process/logged-broker.ts'
import { rookeryInProcess } from '../in-process/rookery-in-process.ts'
import { temporaryFolder } from '../temporary-folder.ts'

/** It stops when the test ends. Every password is `secret`. */
export async function startTeams(options: BrokerOptions = {}) {
  const stack = new AsyncDisposableStack()
  onTestFinished(() => stack.disposeAsync())
  const { path } = stack.use(await temporaryFolder())
  const allow = ['red', 'blue'].flatMap((user) =>
    [{ topic: `${user}-*` }, { topic: `dlq.${user}-*` }, { group: `${user}-*` }].map((resource) => ({
      user,
      ...resource,
      operations: ['all' as const],
    })),
  )
  const users = { admin: { password: 'secret', superUser: true }, red: 'secret', blue: 'secret' }
  const { broker, logLines } = stack.use(
    await startLoggedBroker({
      storage: 'memory',
      topics: ['red-news', 'blue-pay'],
      security: { users, allow },
      ...options,
    }),
  )
  const userOf = async (username: string) => {
    const login = { mechanism: 'SCRAM-SHA-512', username, password: 'secret' } as const
    const file = join(path, `${username}.properties`)
    await writeFile(file, javaProperties({ servers: broker.brokers, tls: undefined, ...login }))
    const connect = async (clientId = 'test') => {
      const address = { platform: createRealPlatform(), host: '127.0.0.1', port: broker.port }
      return stack.adopt(
        await KafkaClient.connect({ ...address, clientId, timeoutMs: 60_000, security: { login } }),
        (each) => each.close(),
      )
    }
    const client = await connect()
    const attempt = async (line: string) => {
      const { code, stdout, stderr } = await rookeryInProcess(...line.split(' '), '--command-config', file)
      return { code, text: stdout + stderr }
    }
    return {
      client,
      connect,
      attempt,
      /** The output of a command that must pass. */
      async run(line: string) {
        const { code, text } = await attempt(line)
        expect(code, text).toBe(0)
        return text
      },
      /** Resolves with the name of the error. */
      async write(name: string, value: string, fields: object = {}) {
        const headers = Object.entries(fields).map(([key, text]) => ({ key, value: Buffer.from(`${text}`) }))
        const records = buildBatch({
          records: [{ timestamp: Date.now(), key: Buffer.from('key'), value: Buffer.from(value), headers }],
        })
        const topicData = [{ name, partitionData: [{ index: 0, records }] }]
        const { responses } = await client.request(apis.Produce, 9, { acks: -1, timeoutMs: 60_000, topicData })
        return errorName(responses[0]!.partitionResponses[0]!.errorCode)
      },
    }
  }
  const [admin, red, blue] = await Promise.all([userOf('admin'), userOf('red'), userOf('blue')])
  return {
    ...{ broker, path, admin, red, blue },
    values: async (topic: string) => (await broker.records(topic)).map(({ valueText }) => valueText),
    idOf: async (name: string) =>
      (await admin.client.request(apis.Metadata, 12, { topics: [{ name }] })).topics[0]!.topicId,
    audited: (message: string) => logLines.flatMap((line) => (line.message === message ? [line.fields] : [])),
  }
}
