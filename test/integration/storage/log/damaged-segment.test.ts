import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { connect } from '../../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { startLoggedBroker } from '../../../support/in-process/logged-broker.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const pageBytes = 4096
const batchCount = 30

test.each([
  { where: 'over batch headers', valueBytes: 3000, page: 5, isClosed: false },
  { where: 'within one batch', valueBytes: 20_000, page: 6, isClosed: false },
  { where: 'in a small segment', valueBytes: 1000, page: 2, isClosed: false },
  { where: 'at the last index entry of a closed segment', valueBytes: 3000, page: 20, isClosed: true },
])(
  'a damaged page $where: readers get the batches before it, then an error',
  async ({ valueBytes, page, isClosed }) => {
    await using folder = await temporaryFolder()
    const options = { storage: folder.path, topics: [{ name: 'orders', configs: { 'segment.ms': '60000' } }] }
    {
      await using first = await startLoggedBroker(options)
      const client = await connect(first.bootstrapServers)
      const produce = (timestamp: number) =>
        produceBatch(client, 'orders', 0, { records: [{ timestamp, key: null, value: Buffer.alloc(valueBytes, 'x') }] })
      const nowMs = Date.now()
      for (let i = 0; i < batchCount; i++) await produce(nowMs)
      if (isClosed) await produce(nowMs + 120_000)
      client.close()
    }
    const path = join(folder.path, 'orders-0/00000000000000000000.log')
    const bytes = await readFile(path)
    await writeFile(path, bytes.fill(0, page * pageBytes, (page + 1) * pageBytes))
    const batchBytes = bytes.length / batchCount
    const wholeCount = Math.floor((page * pageBytes) / batchBytes)

    const second = await startLoggedBroker(options)
    await using broker = second.broker
    const client = await connect(broker.bootstrapServers)
    const fetch = async (fetchOffset: number) => {
      const topics = [{ topic: 'orders', partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 << 20 }] }]
      const request = { maxWaitMs: 0, minBytes: 0, topics, forgottenTopicsData: [], rackId: '' }
      const { errorCode, records } = (await client.request(apis.Fetch, 12, request)).responses[0]!.partitions[0]!
      return [errorCode, (records?.length ?? 0) / batchBytes]
    }
    for (let i = 0; i < 2; i++) {
      expect(await fetch(0)).toEqual([ErrorCode.NONE, wholeCount])
      expect(await fetch(wholeCount)).toEqual([ErrorCode.CORRUPT_MESSAGE, 0])
      expect(await fetch(isClosed ? batchCount : batchCount - 1), 'a reader can skip it').toEqual([ErrorCode.NONE, 1])
    }
    client.close()
    expect(second.logLines.filter(({ level }) => level === 'error')).toMatchObject([
      { message: 'segment is damaged', fields: { file: path, position: wholeCount * batchBytes } },
    ])
  },
)
