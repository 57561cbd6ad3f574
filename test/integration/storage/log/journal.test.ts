import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { describe, expect, test } from 'vitest'
import { until } from '../../../support/condition.ts'
import { BrokerProcess } from '../../../support/processes/broker-process.ts'
import { releasedCheckout } from '../../../support/processes/released.ts'
import { rookery } from '../../../support/processes/rookery-process.ts'
import { copyDataFixture } from '../../../support/storage/data-fixtures.ts'
import { expectKeyedRecordsSurviveKill } from '../../../support/workloads/keyed-crash.ts'

const kafkaAt = (address: string) => new Kafka({ brokers: [address], logLevel: logLevel.NOTHING })

test('keyed kafkajs records go through the write-ahead journal, and a group reads all after kill -9', async () => {
  await expectKeyedRecordsSurviveKill({
    async produce(address, records) {
      const producer = kafkaAt(address).producer({ createPartitioner: Partitioners.DefaultPartitioner })
      await producer.connect()
      const messages = records.map((record) => record.split(':')).map(([key = '', value = '']) => ({ key, value }))
      while (messages.length > 0) await producer.send({ topic: 'orders', messages: messages.splice(0, 100) })
      await producer.disconnect()
    },
    async consumeInGroup(address, count) {
      const consumer = kafkaAt(address).consumer({ groupId: 'billing', maxWaitTimeInMs: 100 })
      const consumed: string[] = []
      await consumer.connect()
      await consumer.subscribe({ topic: 'orders', fromBeginning: true })
      await consumer.run({ eachMessage: async ({ message }) => void consumed.push(`${message.key}:${message.value}`) })
      await until(() => consumed.length >= count, 'the group has read every record').finally(() =>
        consumer.disconnect(),
      )
      return consumed
    },
  })
})

describe('a log directory whose write-ahead journal still holds records', () => {
  async function crashedFixture() {
    const fixture = await copyDataFixture('journal')
    const { directory } = fixture.contents.topics.find(({ name }) => name === 'events')!.partitions[0]!
    const path = join(fixture.path, directory!)
    const journalFiles = async () => (await readdir(path)).filter((name) => name.endsWith('.wal')).sort()
    return { ...fixture, directory: path, journalFiles }
  }

  test('is refused by release 0.2.0, and is back at format version 1 after a clean stop', async () => {
    await using fixture = await crashedFixture()
    const before = await fixture.journalFiles()
    await using released = new BrokerProcess({ ...fixture.options, checkout: await releasedCheckout('0.2') })
    const { exitCode, output } = await released.program.ended()
    expect(exitCode).toBe(1)
    expect(output).toMatch(/meta\.properties was made by a newer version of Rookery/)
    expect(await fixture.journalFiles()).toEqual(before)

    await using current = await BrokerProcess.start(fixture.options)
    expect((await current.stop()).exitCode).toBe(0)
    expect(await fixture.journalFiles()).toEqual([])
    expect(await readFile(join(fixture.directory, 'meta.properties'), 'utf8')).toContain('version=1')
  })

  test('makes `log dump` and `log verify` say that some records are only in the journal', async () => {
    await using fixture = await crashedFixture()
    const note = /events-0: The last \d+ B of records are only in the journal\. The next start copies them/
    expect(await rookery(['log', 'dump', join(fixture.directory, 'events-0')])).toMatchObject({
      code: 0,
      stderr: expect.stringMatching(note),
    })
    expect(await rookery(['log', 'verify', fixture.directory])).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(note),
    })
  })

  test('fails `log verify` if a synced journal write is damaged', async () => {
    await using fixture = await crashedFixture()
    const path = join(fixture.directory, (await fixture.journalFiles())[0]!)
    await writeFile(path, (await readFile(path)).fill('!', 30, 40))
    expect(await rookery(['log', 'verify', fixture.directory])).toMatchObject({
      code: 1,
      stdout: expect.stringContaining(`Journal ${path} is damaged at byte 0`),
    })
  })
})
