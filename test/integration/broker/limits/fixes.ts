/** The faults that the costly inputs must find. `simulation/simulator/without-fix.ts` makes the edits, which take a fix out. */
interface Fix {
  readonly edits: readonly { readonly file: string; readonly text: string; readonly without: string }[]
  /** The titles of the inputs that must each fail without the fix. */
  readonly inputs: readonly string[]
  /**
   * In the message of each failure. 'slower' is for a fault that stalls only some machines: processors differ fourfold in how
   * fast they compare long strings. The longest turn is then compared with that of a node that has the fix.
   */
  readonly failure: RegExp | 'slower'
}

const outOfHeap = /heap (limit|out of memory)/
const headers = 'src/foundation/protocol/batches/record-headers.ts'

export const costlyFixes: Readonly<Record<string, Fix>> = {
  'encoded-headers': {
    edits: [
      { file: headers, text: 'if (count > maxListedHeaders) {', without: 'if (false) {' },
      {
        file: 'src/storage/log/reads/timestamp-search.ts',
        text: 'record.next(false);',
        without: 'record.next() && record.content();',
      },
    ],
    inputs: ['search by time', 'console list', 'schedule'].map((use) => `many headers in gzip: ${use}`),
    failure: outOfHeap,
  },
  'repeated-offsets': {
    edits: [
      {
        file: 'src/broker/api/handlers/offset-fetch.ts',
        text: 'if (topics === undefined) return null',
        without: 'return topics ?? null',
      },
    ],
    inputs: ['OffsetFetch groups.topics.partitionIndexes: one that exists, repeated'],
    failure: outOfHeap,
  },
  'heap-of-responses': {
    edits: [{ file: 'src/broker/api/limits/in-turns.ts', text: 'heap.add(responseBytesOf(results))', without: '' }],
    inputs: ['DescribeConfigs resources: distinct ones with resourceType 32'],
    failure: outOfHeap,
  },
  'size-of-patterns': {
    edits: [
      {
        file: 'src/broker/api/handlers/list-transactions.ts',
        text: 'maxPatternSize = 20_000',
        without: 'maxPatternSize = 1e9',
      },
      {
        file: 'src/broker/api/handlers/list-transactions.ts',
        text: 'maxMatchSteps = 2_000_000',
        without: 'maxMatchSteps = 1e15',
      },
    ],
    inputs: ['ListTransactions: a short pattern with a huge program'],
    failure: /heap (limit|out of memory)|A turn took/,
  },
  'cache-of-patterns': {
    edits: [
      {
        file: 'src/broker/coordinators/group/client-pattern.ts',
        text: 'bytesPerUnit = 300',
        without: 'bytesPerUnit = 0',
      },
    ],
    inputs: ['ConsumerGroupHeartbeat: a thousand large patterns of one member'],
    failure: outOfHeap,
  },
  'large-requests': {
    edits: [
      { file: 'src/broker/api/limits/request-limits.ts', text: 'const fits = ', without: 'const fits = true || ' },
    ],
    inputs: ['Fetch topics.partitions: distinct ones, on 6 connections at once'],
    failure: outOfHeap,
  },
  'strings-of-a-request': {
    edits: [
      {
        file: 'src/broker/api/limits/request-limits.ts',
        text: 'threadBytes * heapShares.requestText',
        without: 'threadBytes',
      },
    ],
    inputs: ['AlterConfigs resources: the longest strings in the largest request'],
    failure: outOfHeap,
  },
  'long-names': {
    edits: [
      { file: 'src/foundation/base/json-key.ts', text: 'maxNameLength = 16_000', without: 'maxNameLength = 1e9' },
    ],
    inputs: ['ListOffsets topics: the longest strings in ASCII'],
    failure: 'slower',
  },
  'long-keys': {
    edits: [
      {
        file: 'src/foundation/base/json-key.ts',
        text: 'maxHashedLength = 16_383',
        without: 'maxHashedLength = 1e9',
      },
    ],
    inputs: ['DescribeGroups groups: the longest strings in ASCII'],
    failure: 'slower',
  },
  'values-of-a-body': {
    edits: [
      { file: 'src/foundation/base/json-limits.ts', text: 'maxJsonValues = 100_000', without: 'maxJsonValues = 1e9' },
    ],
    inputs: ['console status: too many objects'],
    failure: outOfHeap,
  },
  'shared-rolling-check': {
    edits: [
      { file: 'src/http/health.ts', text: "check === 'rolling'", without: 'false' },
      {
        file: 'src/http/http-listener.ts',
        text: 'maxPendingRequests = 32',
        without: 'maxPendingRequests = 1e9',
      },
    ],
    inputs: ['health /readyz?rolling: 1,000 requests in a cluster'],
    failure: /has opened \d+ connections/,
  },
}
