/** The manual's table of limits has the values of the code's constants. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { maxTextBytesOf } from '../../src/broker/api/limits/request-limits.ts'
import { memoryLimitsFor } from '../../src/foundation/platform/memory-limits.ts'

const read = (path: string) => readFileSync(join(import.meta.dirname, '../..', path), 'utf8')
const rows = [...read('docs/reference/limits.md').matchAll(/^\| (.*?) \| (.*?) \|/gm)].slice(2)
const mib = 1024 * 1024

/** By the beginning of a row: the file under src/, and the constant. */
const constants: Readonly<Record<string, string>> = {
  'Elements in all lists': 'foundation/protocol/encoding/reader.ts maxElements',
  'One string': 'foundation/protocol/encoding/reader.ts maxStringBytes',
  'A name or id': 'foundation/base/json-key.ts maxNameLength',
  'A response,': 'broker/api/limits/request-limits.ts minResponseLimitBytes',
  'Offsets in one commit': 'broker/api/groups/offset-commits.ts maxCommitted',
  'Topics, partitions': 'control-plane/controller/decision.ts maxRecordsPerRequest',
  'SCRAM credentials': 'control-plane/controller/access/credentials.ts maxChanges',
  'Names and values': 'control-plane/controller/entry-size.ts maxTextBytesPerRequest',
  'A pattern of a subscription': 'broker/coordinators/group/consumer/topic-patterns.ts maxPatternSize',
  'A pattern of ListTransactions': 'broker/api/handlers/list-transactions.ts maxPatternSize',
  'A decompressed batch, if': 'foundation/protocol/compression/unpack-limits.ts maxUnpackedBytes',
  'A decompressed batch in the commands': 'foundation/protocol/compression/unpack-limits.ts maxConsumedBatchBytes',
  'A decompressed batch in the console': 'http/console/api/gentle-reader.ts maxUnpackedBytes',
  'Headers of a record that the console': 'http/console/api/preview.ts maxShownHeaders',
  'Headers of a record that a command': 'client/engine/record-json.ts maxPrintedHeaders',
  'The body of a request to the console': 'http/console/console-routes.ts maxBodyBytes',
  'The body of a request to the registry': 'broker/schema-registry/server.ts maxBodyBytes',
  'JSON values': 'foundation/base/json-limits.ts maxJsonValues',
  'Calls that the console': 'http/console/console-routes.ts maxRunningCalls',
  "Connections to the controller's": 'control-plane/rpc/connections.ts maxPendingConnections',
}

/** Reads the source, because most of these constants are private to their files. */
function numberOf(constant: string): number {
  const [file, name] = constant.split(' ')
  const [, product = ''] = new RegExp(`const ${name} = ([\\d_ *]+)\\n`).exec(read(`src/${file}`)) ?? []
  return product.split('*').reduce((result, factor) => result * Number(factor.replaceAll('_', '')), 1)
}

test('each row that states a number has the value of its constant', () => {
  const stated = rows.flatMap(([, title, limit]) => {
    const [, number, unit] = /^([\d,]+)(?!\/)( MiB)?(?:$|[ ,])/.exec(limit!) ?? []
    const key = Object.keys(constants).find((each) => title!.startsWith(each)) ?? title
    return number === undefined ? [] : [[key, Number(number.replaceAll(',', '')) * (unit ? mib : 1)]]
  })
  expect(stated).toEqual(Object.entries(constants).map(([key, constant]) => [key, numberOf(constant)]))
})

test('the example of the limit of strings is right', () => {
  const limitMib = Math.floor(maxTextBytesOf(memoryLimitsFor(256 * mib, 1024 * mib)) / mib)
  expect(rows.find(([, title]) => title === 'All strings of a request')![2]).toContain(`${limitMib} MiB`)
})
