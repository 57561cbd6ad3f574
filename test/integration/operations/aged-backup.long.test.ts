import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { connect } from '../../../src/client.ts'
import { startBroker } from '../../../src/index.ts'
import { batchesOfSlice, footerOf } from '../../../src/operations/backup/format/index.ts'
import { rookeryMain, startProgram } from '../../support/processes/programs.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const sliceCount = Number(process.env.ROOKERY_SLICES ?? 300_000)
/** 256 MB for a million slices. */
const heapMb = Math.ceil(40 + 216e-6 * sliceCount)
const partitions = 12
const timeoutMs = 120_000 + 2 * sliceCount

async function rookery(args: string[], expectedExitCode = 0) {
  // V8 collects without a pause if the young generation is larger than the room in the old one.
  const limits = [`--max-old-space-size=${heapMb}`, '--max-semi-space-size=4']
  const program = startProgram(process.execPath, [...limits, rookeryMain, ...args, '--json'])
  const { exitCode, stdout, output } = await program.ended(timeoutMs)
  expect(exitCode, output).toBe(expectedExitCode)
  return JSON.parse(stdout)
}

test(
  `verification, restore and backup handle ${sliceCount} slices with a heap of ${heapMb} MB`,
  async () => {
    await using store = await temporaryFolder()
    await using source = await startBroker({ topics: [{ name: 'orders', partitions }] })
    await using kafka = await connect({ bootstrapServers: source.brokers })
    for (let partition = 0; partition < partitions; partition++) await kafka.send('orders', { partition, value: 1 })
    const backUp = ['backup', '--to', store.path, '-b', `${source.brokers}`]
    await rookery(backUp)
    const endOffset = Math.ceil(sliceCount / partitions)
    const padded = (offset: number) => `${offset}`.padStart(20, '0')
    for (const path of globSync(join(store.path, '**/*.slice'))) {
      const batch = batchesOfSlice(path, readFileSync(path))
      for (let offset = 1; offset < endOffset; offset++) {
        batch.writeBigInt64BE(BigInt(offset))
        const next = path.replace(/\d{20}-\d{20}/, `${padded(offset)}-${padded(offset + 1)}`)
        writeFileSync(next, Buffer.concat([batch, footerOf([batch], 0)]))
      }
    }
    expect(await rookery(['backup', 'verify', '--from', store.path])).toMatchObject({
      slices: endOffset * partitions,
      problems: [],
    })
    await using target = await startBroker()
    const restored = await rookery(['restore', '--from', store.path, '-b', `${target.brokers}`])
    expect(restored.partitions).toMatchObject(Array.from({ length: partitions }, () => ({ endOffset })))
    // The source lacks the added records, so this reports them as lost, and begins a new generation of each partition.
    const lostPartitions = Array.from({ length: partitions }, () => ({ mayBePurged: false }))
    expect(await rookery(backUp, 1)).toMatchObject({ failedTopics: [], lostPartitions, expiryError: null })
  },
  3 * timeoutMs,
)
