import { expect, test } from 'vitest'
import { deadLetterPrefix, type FetchedRecord } from '../../../../src/client/engine/index.ts'
import { EncodedHeaders, withHeaders } from '../../../../src/foundation/protocol/index.ts'
import { PartitionPositions, withTranslatedJobs } from '../../../../src/operations/copy/index.ts'

test("a dead letter whose headers are still encoded gets its job's new offset", () => {
  const headersAt = (offset: string) =>
    Object.entries({ topic: 'jobs', partition: '0', offset }).map(([name, text]) => ({
      key: deadLetterPrefix + name,
      value: Buffer.from(text),
    }))
  const headers = withHeaders(new EncodedHeaders(0, Buffer.alloc(0)), headersAt('7'))
  expect(headers).toBeInstanceOf(EncodedHeaders)
  const positions = new PartitionPositions(5)
  positions.add(7, 5)
  expect([...withTranslatedJobs({ headers } as FetchedRecord, () => positions).headers]).toEqual(headersAt('5'))
})
