import { expect, test, vi } from 'vitest'
import {
  createDeclaredTopics,
  parseTopicList,
  parseTopicsFile,
  topicRequests,
} from '../../../../../src/broker/node/startup/topic-declarations.ts'
import {
  type Admin,
  CoordinationError,
  type CreateTopicResult,
} from '../../../../../src/control-plane/coordination/index.ts'
import { ConfigError } from '../../../../../src/foundation/config/index.ts'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'

test('parseTopicList() reads names, partitions and configs', () => {
  expect(
    parseTopicList('orders:3, payments,audit:1:cleanup.policy=compact;retention.ms=-1,', 'ROOKERY_TOPICS'),
  ).toEqual([
    { name: 'orders', partitionCount: 3, replicationFactor: -1, configs: new Map() },
    { name: 'payments', partitionCount: -1, replicationFactor: -1, configs: new Map() },
    {
      name: 'audit',
      partitionCount: 1,
      replicationFactor: -1,
      configs: new Map([
        ['cleanup.policy', 'compact'],
        ['retention.ms', '-1'],
      ]),
    },
  ])
})

test.each([
  ['orders:three', 'ROOKERY_TOPICS: orders:three: the partition count must be a number'],
  ['orders:0', 'ROOKERY_TOPICS: topic orders: 0 partitions: expected 1 or more'],
  ['orders:1:retention', 'configs are key=value'],
  ['orders:1:retention.mss=5', 'did you mean retention.ms?'],
])('parseTopicList() refuses %s by name', (text, message) => {
  expect(() => parseTopicList(text, 'ROOKERY_TOPICS')).toThrow(message)
})

test('parseTopicsFile() takes names and objects, and refuses anything else', () => {
  expect(parseTopicsFile('["a", {"name": "b", "partitions": 2, "configs": {"retention.ms": 1000}}]', 't.json')).toEqual(
    [
      { name: 'a', partitionCount: -1, replicationFactor: -1, configs: new Map() },
      { name: 'b', partitionCount: 2, replicationFactor: -1, configs: new Map([['retention.ms', '1000']]) },
    ],
  )
  for (const text of ['{', '{}', '[1]', '[{"partitions": 1}]', '[{"name": "a", "configs": []}]']) {
    expect(() => parseTopicsFile(text, 't.json')).toThrow(ConfigError)
  }
})

test('topicRequests() names every fault at once', () => {
  expect(() =>
    topicRequests(
      [
        { name: 'a', partitions: 0.5 },
        { name: 'b', configs: { x: 1 } },
      ],
      'topics',
    ),
  ).toThrow(/topic a: 0.5 partitions[\s\S]*topic b: Unknown topic config x/)
})

test('createDeclaredTopics() leaves existing topics alone and reports what cannot be created', async () => {
  const answer = (results: CreateTopicResult[]) => ({ createTopics: async () => results }) as unknown as Admin
  const requests = topicRequests(['a'], 'topics')
  const exists: CreateTopicResult = { ok: false, name: 'a', reason: 'topic-exists', message: 'it is there' }
  await createDeclaredTopics(answer([exists]), requests, silentLogger)
  const invalid: CreateTopicResult = { ok: false, name: 'a', reason: 'invalid-topic', message: 'no such name' }
  await expect(createDeclaredTopics(answer([invalid]), requests, silentLogger)).rejects.toThrow('no such name')
})

test.each([
  ['[{"name":"a","partitons":3}]', 't.json: topic a: partitons is not a topic field: did you mean partitions?'],
  ['[{"name":"a","config":{}}]', 't.json: topic a: config is not a topic field: did you mean configs?'],
  ['[{"name":"a","owner":"b"}]', 't.json: topic a: owner is not a topic field: expected name, partitions'],
  ['[{"name":"a","partitions":null}]', 't.json: topic a: null partitions: expected 1 or more'],
  [
    '[{"name":"a","partitions":"3"}]',
    't.json: topic a: "3" partitions: expected 1 or more, as a number without quotes',
  ],
  ['[{"partitions":3}]', 't.json: {"partitions":3}: name: expected a string'],
  ['[{"name":"a","configs":[]}]', 't.json: topic a: configs: expected an object'],
  ['[null]', 't.json: null: expected a name, or an object with name, partitions'],
  ['[["a"]]', 't.json: ["a"]: expected a name'],
])('a declaration such as %s is refused', (text, message) => {
  expect(() => parseTopicsFile(text, 't.json')).toThrow(message)
})

test('a topic that is declared twice in one place is told once', () => {
  const fault = () => topicRequests(['a', { name: 'a', partitions: 3 }, 'a'], 'topics')
  expect(fault).toThrow(ConfigError)
  expect(fault).toThrow(/^topics: topic a is declared twice$/)
})

test('parseTopicsFile() keeps every digit of a 64-bit setting', () => {
  const text = '[{"name":"a","configs":{"retention.bytes":9223372036854775807,"retention.ms":9007199254740993}}]'
  expect([...parseTopicsFile(text, 'topics.json')[0]!.configs.values()]).toEqual([
    '9223372036854775807',
    '9007199254740993',
  ])
})

test('declared topics are requested again if the controller changes, but not after other errors', async () => {
  const createTopics = vi
    .fn()
    .mockRejectedValueOnce(new CoordinationError('outcome-unknown', 'The controller changed'))
    .mockResolvedValueOnce([{ ok: false, name: 'orders', reason: 'topic-exists', message: 'It exists' }])
    .mockRejectedValueOnce(new CoordinationError('stopped', 'The node stops'))
  const create = () =>
    createDeclaredTopics({ createTopics } as never, topicRequests(['orders:3'], 'topics'), silentLogger)
  await create()
  await expect(create()).rejects.toThrow('The node stops')
})
