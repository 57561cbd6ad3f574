/**
 * The most costly valid requests of every API, built from the protocol's definitions. Each list of a request is filled up to
 * the limits in several ways, while all other fields have the usual values of `simulation/broker/api/boundaries/`. So a new API, or a new
 * list in an old one, is covered without a change here.
 */

import type { ServedApi } from '../../../../src/broker/api/api.ts'
import { auditRules } from '../../../../src/broker/api/audit/rules.ts'
import { nodeApis } from '../../../../src/broker/api/index.ts'
import { minResponseLimitBytes } from '../../../../src/broker/api/limits/request-limits.ts'
import { maxNameLength } from '../../../../src/foundation/base/json-key.ts'
import type { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { maxElements } from '../../../../src/foundation/protocol/encoding/reader.ts'
import type { Field, Fields } from '../../../../src/foundation/protocol/encoding/schema.ts'
import { inRange } from '../../../../src/foundation/protocol/encoding/versions.ts'
import { apis, ErrorCode, encodeRequest, maxStringBytes } from '../../../../src/foundation/protocol/index.ts'
import { batchOf, nameFields, usualValues } from '../../../simulation/broker/api/boundaries/conversations.ts'
import { type Known, requestOf } from '../../../simulation/broker/api/boundaries/requests.ts'
import { connect } from '../../../support/clients/kafka-connection.ts'
import { commit, range } from '../../../support/clients/state-makers.ts'
import { type CostlyInput, type CostlyNode, existing } from './costly-node.ts'

/** Below the default of socket.request.max.bytes. */
const maxRequestBytes = 96 * 2 ** 20
/** Below the limit of strings for the node's heap, if they have characters outside ASCII. */
const acceptedTextBytes = 14 * 2 ** 20
const largestIdPattern = '(.?){999}'.repeat(5)
/** The reason of a refusal must name one of the limits. */
const limitText =
  /more than \d+ (elements|bytes)|more elements than its size allows|larger than \d+ characters|a name of \d+ characters/

interface Filling {
  /** Turns the usual value of an element, or of one of its fields, into that of the element with this index. `length` is for strings. */
  vary(usual: unknown, field: Field, index: number, length: number): unknown
  /** True if all elements are equal. */
  readonly isRepeated?: true
  /** Limits the number of elements by the size of their strings. */
  readonly textBytes?: number
  /** The length of an element's strings together. By default each of them is as long as possible. */
  readonly elementLength?: number
  /** The list has this many elements, and its parent list is filled with distinct ones. */
  readonly innerCount?: number
  /** True if the element has a field that makes this filling differ from the others. */
  suits?(field: Field): boolean
}

const isString = ({ kind }: Field) => kind === 'string'
const isNullableList = ({ kind, nullable }: Field) => kind.startsWith('array') && nullable !== undefined

function distinct(usual: unknown, { kind }: Field, index: number): unknown {
  if (index === 0) return usual
  if (kind === 'string') return `${usual ?? ''}-${index}`
  if (kind === 'uuid') return `${index}`.padEnd(21, '_').concat('A')
  return kind === 'int32' || kind === 'int64' ? index : usual
}

/** A comparison of two of these strings reads all of both. */
function alikeUpToTheEnd(usual: unknown, field: Field, index: number, length: number): unknown {
  return isString(field) ? `${index}`.padStart(length, 'x') : usual
}

const fillings: Readonly<Record<string, Filling>> = {
  'one that exists, repeated': { vary: (usual) => usual, isRepeated: true },
  'one that is unknown, repeated': { vary: (usual, field) => distinct(usual, field, 999_999), isRepeated: true },
  // The first ones exist.
  'distinct ones': { vary: distinct },
  // Work that is sliced in each of two nested lists may still all begin at once.
  'distinct ones in each of many': { vary: distinct, innerCount: 499 },
  // A null list means "all".
  'all of one, repeated': {
    vary: (usual, field) => (isNullableList(field) ? null : usual),
    isRepeated: true,
    suits: isNullableList,
  },
  'long strings': {
    vary: (usual, field, index, length) => (isString(field) ? `${index}ā`.padEnd(length - 1, 'x') : usual),
    textBytes: acceptedTextBytes,
    elementLength: maxNameLength,
    suits: isString,
  },
  'long strings in ASCII': {
    vary: alikeUpToTheEnd,
    textBytes: 2 * acceptedTextBytes,
    elementLength: maxNameLength,
    suits: isString,
  },
  // JSON writes this character as six, so a key that is made of JSON is far longer than the name.
  'strings that grow in JSON': {
    vary: (usual, field, index, length) => (isString(field) ? `${index}`.padStart(length, '\u0001') : usual),
    textBytes: acceptedTextBytes / 2,
    elementLength: 5000,
    suits: isString,
  },
  // The node refuses such names. It serves the request if the strings are values, or may be stored already.
  'the longest strings in ASCII': { vary: alikeUpToTheEnd, textBytes: 2 * acceptedTextBytes, suits: isString },
  // One character outside Latin-1 doubles the heap of a string.
  'the longest strings in the largest request': {
    vary: (usual, field) => (isString(field) ? 'ā'.padEnd(maxStringBytes - 1, 'x') : usual),
    isRepeated: true,
    textBytes: maxRequestBytes,
    suits: isString,
  },
}

/** Every list of every API in each filling, in the API's newest version, or else in the newest that has the list. */
export function costlyRequests(): CostlyInput[] {
  return nodeApis.flatMap((served) => {
    const { api, versions } = served
    const inputs = listsOf(api.request.fields, versions.min, versions.max).flatMap(
      ({ path, field, version, isNested }) =>
        Object.entries(fillings)
          .filter(([, { suits }]) => suits === undefined || partsOf(field, version).some(([, part]) => suits(part)))
          .filter(([, { innerCount }]) => innerCount === undefined || isNested)
          .map(([name, filling]) => ({
            title: `${api.name} ${path.join('.')}: ${name}`,
            send: (node: CostlyNode) => send(node, frameOf(node, served, version, path, filling)),
          })),
    )
    for (const { path, field, version } of listsOf(api.request.fields, versions.min, versions.max)) {
      for (const [name, kind] of kindsOf(api.request.fields, field, version)) {
        inputs.push({
          title: `${api.name} ${path.join('.')}: distinct ones with ${name} ${kind}`,
          send: (node) =>
            send(node, frameOf(node, served, version, path, fillings['distinct ones']!, { [name]: kind })),
        })
      }
    }
    const leavesState = auditRules.has(api.key) || api === apis.Metadata
    return inputs.map((input, index) => ({ ...input, spoilsNode: leavesState && index === inputs.length - 1 }))
  })
}

/**
 * A small number beside a name says what is named, and so which code answers: a topic's settings are cached, and a group's are not.
 * So each such field of a request or of a list's element gets each of its values. They are from 0 to 2, except for these.
 */
const kindValues: Readonly<Record<string, readonly number[]>> = { resourceType: [3, 4, 5, 6, 7, 8, 16, 32] }

function kindsOf(request: Fields, list: Field, version: number): [name: string, kind: number][] {
  return Object.entries({ ...request, ...list.fields })
    .filter(([, { kind, versions }]) => kind === 'int8' && inRange(versions, version))
    .flatMap(([name]) => (kindValues[name] ?? [0, 1, 2]).map((kind): [string, number] => [name, kind]))
}

/** Requests whose cost does not come from the length of a list, or that come many at once. */
export function otherCostlyRequests(): CostlyInput[] {
  const servedOf = (name: string) => nodeApis.find(({ api }) => api.name === name)!
  const together = (name: string, path: string[], count: number): CostlyInput => ({
    title: `${name} ${path.join('.')}: distinct ones, on ${count} connections at once`,
    async send(node) {
      const served = servedOf(name)
      const frame = frameOf(node, served, served.versions.max, path, fillings['distinct ones']!)
      await Promise.all(range(count).map(() => send(node, frame)))
    },
  })
  const listTransactions = (
    title: string,
    transactionalIdPattern: string,
    idLengths = range(20).map(() => 45),
    connectionCount = 1,
  ): CostlyInput => ({
    title: `ListTransactions: ${title}`,
    async send(node) {
      for (const [id, length] of idLengths.entries())
        await node.client.request(apis.InitProducerId, 4, {
          transactionalId: `${id}`.padEnd(length, 'x'),
          transactionTimeoutMs: 1000,
        })
      const request = { stateFilters: [], producerIdFilters: [], transactionalIdPattern }
      await onConnections(node, connectionCount, (client) => client.request(apis.ListTransactions, 2, request))
    },
  })
  return [
    together('Fetch', ['topics', 'partitions'], 6),
    together('ListOffsets', ['topics', 'partitions'], 6),
    together('DescribeGroups', ['groups'], 6),
    {
      title: 'DescribeConfigs: 2,000 groups, which count as a small request, on 100 connections at once',
      async send(node) {
        const resources = range(2000).map((id) => ({
          resourceType: 32,
          resourceName: `${id}`,
          configurationKeys: null,
        }))
        const header = { correlationId: 1, clientId: 'costly' }
        const frame = encodeRequest(apis.DescribeConfigs.request, 4, header, { resources, includeSynonyms: true })
        await Promise.all(range(100).map(() => send(node, frame)))
      },
    },
    {
      title: 'ListGroups: very long filters that begin alike only in lower case',
      async send(node) {
        const caseOf = (i: number) => i.toString(2).replaceAll('0', 'x').replaceAll('1', 'X').padStart(12, 'x')
        const texts = range(700).map((i) => caseOf(i) + `${i}`.padStart(maxNameLength - 12, 'x'))
        const { groups } = await node.client.request(apis.ListGroups, 5, { statesFilter: texts, typesFilter: texts })
        if (groups.length > 0) throw new Error('The filters did not apply')
      },
    },
    {
      title: 'Fetch: twelve idle polls of 10,000 partitions, beside another large request',
      async send(node) {
        const clients = await Promise.all(range(12).map(() => connect(node.process.bootstrapServers, 0x7fff_ffff)))
        const partitions = range(10_000).map(() => ({ partition: 1, fetchOffset: 0, partitionMaxBytes: 1000 }))
        const poll = { maxWaitMs: 600_000, minBytes: 2, topics: [{ topic: existing, partitions }] }
        // None would return in ten minutes if all could keep their heap.
        await Promise.any(clients.map((client) => client.request(apis.Fetch, 12, poll)))
        await node.client.request(apis.DescribeGroups, 5, { groups: range(10_000).map(String) })
        for (const client of clients) client.close()
      },
    },
    {
      title: 'OffsetFetch: all offsets of a full node, on 4 connections at once',
      spoilsNode: true,
      async send(node) {
        const groups = range(300).map((id) => ({ groupId: `full-${id}`, topics: null }))
        for (const { groupId } of groups) await commit(node.client, groupId, 100, '€'.padEnd(4000, 'm'))
        const frame = encodeRequest(apis.OffsetFetch.request, 8, { correlationId: 1, clientId: 'costly' }, { groups })
        await Promise.all(range(4).map(() => send(node, frame)))
      },
    },
    listTransactions('the largest pattern, on 100 connections at once', largestIdPattern, [20, 20], 100),
    listTransactions('the largest pattern', largestIdPattern),
    listTransactions('a short pattern with a huge program', '(.?){999}'.repeat(100), [1000]),
    {
      title: 'ConsumerGroupHeartbeat: a thousand large patterns of one member',
      async send({ client }) {
        const member = { groupId: 'patterns', memberId: 'GlkQn2BXTxC7Jm9aWq3c5w', rebalanceTimeoutMs: 60_000 }
        for (let i = 0, memberEpoch = 0; i < 1000; i++) {
          const subscribedTopicRegex = `${i}-.{999}.{999}.{999}.{900}`
          const body = { ...member, memberEpoch, topicPartitions: [], subscribedTopicRegex }
          const response = await client.request(apis.ConsumerGroupHeartbeat, 1, body)
          if (response.errorCode !== 0) throw new Error(`Pattern ${i} was refused: ${response.errorMessage}`)
          memberEpoch = response.memberEpoch
        }
      },
    },
  ]
}

/** Sends one request on each of `count` new connections, all at the same moment. Each must succeed, unless the log names a limit. */
async function onConnections(
  node: CostlyNode,
  count: number,
  request: (client: KafkaClient) => Promise<{ readonly errorCode: number }>,
): Promise<void> {
  const clients = await Promise.all(range(count).map(() => connect(node.process.bootstrapServers, 300_000)))
  const logLength = node.process.program.stdout.length
  try {
    const responses = await Promise.all(clients.map(request))
    if (responses.some(({ errorCode }) => errorCode !== ErrorCode.NONE)) await untilLimitIsNamed(node, logLength)
  } finally {
    for (const client of clients) client.close()
  }
}

async function send(node: CostlyNode, frame: readonly Buffer[]): Promise<void> {
  const logLength = node.process.program.stdout.length
  const sizeBytes = await node.exchange(frame)
  if (sizeBytes === undefined) await untilLimitIsNamed(node, logLength)
  else if (sizeBytes > minResponseLimitBytes) throw new Error(`The response has ${sizeBytes} bytes`)
}

/** Looks only at what the node has logged after its first `logLength` characters. */
async function untilLimitIsNamed({ process: { program } }: CostlyNode, logLength: number): Promise<void> {
  const isLogged = () => limitText.test(program.stdout.slice(logLength))
  await program.until(isLogged, 'it names the limit for which it refused the request', 5000)
}

interface List {
  /** The names of the fields that lead to it. */
  readonly path: readonly string[]
  readonly field: Field
  readonly version: number
  /** True if it lies in the elements of another list. */
  readonly isNested: boolean
}

function listsOf(
  fields: Fields,
  minVersion: number,
  maxVersion: number,
  parent: readonly string[] = [],
  isNested = false,
): List[] {
  return Object.entries(fields).flatMap(([name, field]) => {
    const [min, version] = [Math.max(minVersion, field.versions.min), Math.min(maxVersion, field.versions.max)]
    if (min > version) return []
    const path = [...parent, name]
    return [
      ...(field.kind.startsWith('array') ? [{ path, field, version, isNested }] : []),
      ...listsOf(field.fields, min, version, path, field.kind === 'array'),
    ]
  })
}

/** The fields of a list's element. A plain element is its own only part, without a name. */
function partsOf({ element, fields }: Field, version: number): [string | undefined, Field][] {
  if (element !== undefined) return [[undefined, element]]
  return Object.entries(fields).filter(([, { versions }]) => inRange(versions, version))
}

function frameOf(
  node: CostlyNode,
  served: ServedApi,
  version: number,
  path: readonly string[],
  filling: Filling,
  given: Known = {},
): Buffer[] {
  const { api } = served
  const names = Object.fromEntries(nameFields.map((name) => [name, existing]))
  const known: Known = {
    ...usualValues(names, node.topicId),
    ...{ name: existing, topic: existing, topicName: existing, topicNames: [existing], coordinatorKeys: [existing] },
    ...{ subscribedTopicNames: [existing], records: batchOf(Date.now()), numPartitions: 1, replicationFactor: 1 },
    ...{
      maxWaitMs: 100,
      minBytes: 1,
      maxBytes: 2 ** 31 - 1,
      partitionMaxBytes: 2 ** 20,
      maxRecords: 500,
      batchSize: 500,
    },
    ...{
      resourceType: 2,
      timestamp: 1n,
      includeSynonyms: true,
      includeDocumentation: true,
      includeAuthorizedOperations: true,
    },
    ...{
      resourceTypeFilter: 1,
      patternTypeFilter: 1,
      resourceNameFilter: null,
      principalFilter: null,
      hostFilter: null,
    },
    ...(api === apis.DeleteAcls ? { operation: 1, permissionType: 1 } : { operation: 3, permissionType: 3 }),
    ...{ principal: 'User:a', host: '*', cursor: null, '.assignments': [], 'topics.assignments': [] },
    ...(api === apis.Produce && { transactionalId: null }),
    ...((api === apis.OffsetCommit || api === apis.JoinGroup) && { memberId: '' }),
    ...(api === apis.OffsetFetch && { memberId: null }),
  }
  for (const [depth, name] of path.entries()) delete known[`${path[depth - 1] ?? ''}.${name}`]
  Object.assign(known, given)
  const request = requestOf(api.request.fields, version, known, (_path, usual, _boundaries) => usual)
  let [holder, field] = [request, api.request.fields[path[0]!]!]
  for (const [depth, name] of path.slice(1).entries()) {
    const inner = holder[path[depth]!] ?? requestOf(field.fields, version, known, (_path, usual) => usual)
    holder[path[depth]!] = inner
    holder = (Array.isArray(inner) ? inner[0] : inner) as Known
    field = field.fields[name]!
  }
  const parts = partsOf(field, version)
  const usual = (holder[path.at(-1)!] as unknown[] | null)?.[0] ?? field.element?.default
  // The first field that can vary names the element, and so does a topic's id. Others, such as an epoch, must stay valid.
  const key = parts.find(([, part]) => distinct(0, part, 1) !== 0)?.[1]
  const varies = (part: Field) => filling.suits?.(part) ?? (part === key || part.kind === 'uuid')
  const varied = parts.filter(([, part]) => varies(part))
  const length =
    filling.elementLength === undefined ? maxStringBytes : Math.floor(filling.elementLength / varied.length)
  const elementAt = (index: number) => {
    if (field.element !== undefined) return filling.vary(usual, field.element, index, length)
    const element = { ...(usual as Known) }
    for (const [name, part] of varied) element[name!] = filling.vary(element[name!], part, index, length)
    return element
  }
  const first = elementAt(0)
  if (filling.innerCount !== undefined) {
    const inner = range(filling.innerCount).map(elementAt)
    return frameOf(
      node,
      served,
      version,
      path.slice(0, -1),
      { vary: distinct },
      { [`${path.at(-2)}.${path.at(-1)}`]: inner },
    )
  }
  const byElements = (maxElements - elementCountOf(request)) / (1 + elementCountOf(first))
  const byText = (filling.textBytes ?? Number.POSITIVE_INFINITY) / (length * varied.length)
  const encode = (count: number) => {
    holder[path.at(-1)!] = range(count).map((index) => (filling.isRepeated ? first : elementAt(index)))
    return encodeRequest(api.request, version, { correlationId: 1, clientId: 'costly' }, request as never)
  }
  // The reader allows one object for each 8 bytes, beyond a fixed number. Short elements reach that limit first.
  const sizeOf = (count: number) => encode(count).reduce((sum, { length }) => sum + length, 0)
  const elementBytes = (sizeOf(101) - sizeOf(1)) / 100
  const isObject = field.element === undefined || !field.element.kind.startsWith('int')
  const excess = (isObject ? 1 + elementCountOf(first, true) : 0) - elementBytes / 8
  const byObjects = excess > 0 ? 65_000 / excess : Number.POSITIVE_INFINITY
  const byBytes = maxRequestBytes / elementBytes
  return encode(Math.floor(Math.min(byElements, byText, byObjects, byBytes)))
}

/** The elements of all lists in a value. With `onlyObjects`, numbers are left out. */
function elementCountOf(value: unknown, onlyObjects = false): number {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return 0
  const own = Array.isArray(value) && !(onlyObjects && typeof value[0] === 'number') ? value.length : 0
  return Object.values(value).reduce<number>((sum, each) => sum + elementCountOf(each, onlyObjects), own)
}
