import { rm, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { readGroups } from '../../src/operations/copy/group-offsets.ts'
import { Clients } from '../smoke/clients.ts'
import { until } from '../support/condition.ts'
import { startWorker, workOff } from '../support/groups/jobs.ts'
import { jobValues } from '../support/groups/queues.ts'
import { root } from '../support/manual/readme.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { runProgram, startProgram } from '../support/processes/programs.ts'
import { startS3Server } from '../support/processes/s3-server.ts'
import { avroRecord, RegistryClient } from '../support/schemas/registry.ts'
import { clientOf } from '../support/storage/mirrors.ts'

const broker = `import { startBroker } from 'rookery'
const broker = await startBroker({ topics: process.argv.slice(1), schemaRegistry: true })
console.log(JSON.stringify({ bootstrapServers: broker.bootstrapServers, registryUrl: broker.schemaRegistryUrl }))
setInterval(() => {}, 1000)`

/** The packed package's broker, backup and restore. `project` returns undefined if it could not be installed. */
export function describeInstalledBackup(project: () => string | undefined): void {
  describeWithPeer('seaweedfs', 'the installed package with a bucket', (weed) => {
    test('restores a removed cluster: no open job is lost, and groups and schemas go on', {
      tags: 'long',
      timeout: 240_000,
    }, async ({ skip }) => {
      const cwd = project()
      if (cwd === undefined) return skip('npm cannot reach its registry')
      const sdk = join(cwd, 'node_modules/@aws-sdk')
      await symlink(join(root, 'node_modules/@aws-sdk'), sdk)
      onTestFinished(() => rm(sdk))
      await using server = await startS3Server(weed)
      const location = `s3://${server.bucket}/shop`
      const rookery = async (...args: string[]) => {
        const main = join(cwd, 'node_modules/rookery/dist/cli/main.js')
        const { exitCode, output } = await runProgram(process.execPath, [main, ...args], {
          env: server.env,
          timeoutMs: 120_000,
        })
        expect(exitCode, output).toBe(0)
      }
      const startInstalled = async (...topics: string[]) => {
        const program = startProgram(process.execPath, ['--input-type=module', '-e', broker, ...topics], { cwd })
        onTestFinished(() => program.kill('SIGKILL'))
        await program.until(() => program.lines().length > 0, 'the broker runs')
        return { program, ...(JSON.parse(program.lines()[0]!) as { bootstrapServers: string; registryUrl: string }) }
      }

      const source = await startInstalled('jobs', 'orders')
      const schemaId = await new RegistryClient(source.registryUrl).register('orders-value', avroRecord('a'))
      const clients = new Clients(source)
      const producer = await clients.producer({ transactionalId: 'shop', idempotent: true, maxInFlightRequests: 1 })
      const send = async (topic: string, ...texts: string[]) => {
        const transaction = await producer.transaction()
        await transaction.send({ topic, messages: texts.map((value) => ({ value })) })
        return transaction
      }
      await (await send('jobs', ...jobValues(10))).commit()
      await (await send('orders', 'read')).commit()
      const readers = new Clients(source)
      await readers.readUntil('orders', 'read', 'billing')
      const admin = await clientOf(source)
      await until(
        async () => (await readGroups(admin, new Set(['orders']))).length > 0,
        'the group commits',
        60_000,
        50,
      )
      await readers[Symbol.asyncDispose]()
      await (await send('orders', 'aborted')).abort()
      await (await send('orders', 'unread')).commit()
      await send('orders', 'open')
      const finished = ['job-0', 'job-1', 'job-4', 'job-7']
      const worker = await startWorker(source, (value) => finished.includes(value))
      await worker.untilOpen(6)
      await rookery('backup', '--to', location, '-b', source.bootstrapServers)
      await worker.stop()
      await clients[Symbol.asyncDispose]()
      source.program.kill('SIGKILL')
      await source.program.ended()

      const target = await startInstalled()
      await rookery('restore', '--from', location, '-b', target.bootstrapServers)
      expect(await workOff(target)).toEqual(jobValues(10).filter((value) => !finished.includes(value)))
      await using after = new Clients(target)
      await (await after.producer()).send({ topic: 'orders', messages: [{ value: 'new' }] })
      expect(await after.readUntil('orders', 'new', 'billing')).toEqual(['unread', 'new'])
      const registry = new RegistryClient(target.registryUrl)
      expect(await registry.register('orders-value', avroRecord('a'))).toBe(schemaId)
      expect(await registry.register('prices-value', avroRecord('b'))).toBe(schemaId + 1)
    })
  })
}
