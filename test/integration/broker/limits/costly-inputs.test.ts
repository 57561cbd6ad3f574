/** A node with a heap of 256 MB withstands the most costly valid inputs. This is a part of them; the long tests have all. */
import { expect, test } from 'vitest'
import { nodeApis } from '../../../../src/broker/api/index.ts'
import { costlyInputsNamed, faultsOf } from './costly-inputs.ts'
import { costlyRequests } from './costly-requests.ts'
import { costlyFixes } from './fixes.ts'

// About twenty inputs of several seconds each. `faultsOf` finds a stall by processor time, whatever the machine's load.
test('the inputs that once ended or stalled a node are served, or refused at a limit', {
  timeout: 600_000,
}, async () => {
  const titles = [
    ...Object.values(costlyFixes).flatMap(({ inputs }) => inputs),
    'IncrementalAlterConfigs resources: strings that grow in JSON',
    'DescribeProducers topics: distinct ones',
    'many headers in gzip: compaction',
    'many headers in gzip: command log dump',
    'many records in zstd: console search',
    'deep JSON in lz4: console search',
    'a huge key in snappy: queue and dead letter',
    'console messages: many objects, on 12 connections at once',
    'registry POST /subjects/:subject/versions: deep JSON',
  ]
  expect(await faultsOf(costlyInputsNamed(titles))).toEqual([])
})

test('the APIs with the largest answers take the longest repetition of a thing that exists', async () => {
  const inputs = costlyRequests().filter(({ title }) =>
    /^(Describe(Groups|Configs|Producers)|Metadata|Fetch) .*exists, repeated/.test(title),
  )
  expect(inputs.length).toBeGreaterThan(8)
  expect(await faultsOf(inputs)).toEqual([])
})

test('the filters of ListGroups are not prepared again for each partition of __consumer_offsets', async () => {
  const inputs = costlyInputsNamed(['ListGroups: very long filters that begin alike only in lower case'])
  expect(await faultsOf(inputs, { config: { 'offsets.topic.num.partitions': 50 } })).toEqual([])
})

test('every API whose request has a list has costly requests', () => {
  const covered = new Set(costlyRequests().map(({ title }) => title.split(' ')[0]))
  const uncovered = nodeApis.filter(({ api }) => !covered.has(api.name))
  const lists = uncovered.flatMap(({ api, versions }) =>
    Object.values(api.request.fields).filter(
      (field) => field.kind.startsWith('array') && field.versions.min <= versions.max,
    ),
  )
  expect(lists).toEqual([])
})
