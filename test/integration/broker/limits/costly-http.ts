/** The most costly requests to every route of the console, the registry and the health check, from their tables of routes. */

import { ok } from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { paths } from '../../../../src/broker/schema-registry/routes.ts'
import { maxJsonValues } from '../../../../src/foundation/base/index.ts'
import { changes, questions } from '../../../../src/http/console/api/calls.ts'
import { range } from '../../../support/clients/state-makers.ts'
import { ClusterProcesses } from '../../../support/processes/cluster-processes.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { type CostlyInput, type CostlyNode, existing } from './costly-node.ts'

/** Just below the limit of both servers. */
const bodyBytes = 4 * 2 ** 20 - 2000
const valueCount = maxJsonValues - 1000
/** The fields that handlers read. Each costly value is tried in all that take its type. */
const textFields = ['text', 'filter', 'where', 'columns', 'header', 'key', 'value', 'from', 'to', 'job', 'schema']
const listFields = ['after', 'rest', 'jobs', 'offsets', 'references', 'headers', 'schemaTagsToAdd']
const usual = {
  topic: existing,
  group: existing,
  subject: existing,
  partition: 0,
  offset: 0,
  version: 1,
  schema: '"int"',
}
const element = {
  topic: existing,
  subject: existing,
  name: 'a',
  key: 'a',
  partition: 0,
  version: 1,
  nextOffset: 0,
  endOffset: 9,
  newOffset: 0,
}

const filled = (text: string, bytes = bodyBytes) => text.repeat(bytes / text.length)
const withField = (name: string, json: string) => `${JSON.stringify(usual).slice(0, -1)},"${name}":${json}}`

/** The bodies of each kind. */
const bodies: Readonly<Record<string, () => string[]>> = {
  'deep JSON': () => [withField('metadata', '['.repeat(valueCount) + ']'.repeat(valueCount))],
  'many objects': () => [withField('metadata', `[${'{},'.repeat(valueCount / 2)}{}]`)],
  'too many objects': () => [withField('metadata', `[${filled('{},')}{}]`)],
  'many numbers': () => [withField('value', `[${'1.0,'.repeat(valueCount)}0]`)],
  'many fields': () => [withField('metadata', `{"properties":{${range(valueCount).map((i) => `"${i}":""`)}}}`)],
  'the longest texts': () => textFields.map((name) => withField(name, JSON.stringify(filled('a.b,', 32_000)))),
  'the longest lists': () => {
    const list = range(valueCount / 10).map((partition) => ({ ...element, partition }))
    return listFields.map((name) => withField(name, JSON.stringify(list)))
  },
  'too large': () => [withField('value', `"${filled('x', 2 * bodyBytes)}"`)],
}

export function costlyHttp(): CostlyInput[] {
  const consoleRoutes = Object.keys({ ...questions, ...changes }).map((name) => ({
    title: `console ${name}`,
    method: 'POST',
    urlOf: (node: CostlyNode) => `${node.consoleUrl}api/${name}`,
  }))
  const registryRoutes = Object.entries(paths).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => ({
      title: `registry ${method} ${path}`,
      method,
      urlOf: (node: CostlyNode) => node.registryUrl + path.replace(/:(id|version)/, '1').replace(/:\w+/g, existing),
    })),
  )
  const withBodies = [...consoleRoutes, ...registryRoutes].flatMap(({ title, method, urlOf }): CostlyInput[] => {
    if (method !== 'POST' && method !== 'PUT') {
      const query = `?${filled(`subject=${existing}&key=a&value=a&`, 15_000)}`
      return [{ title: `${title}: the longest query`, send: (node) => call(node, urlOf(node) + query, method) }]
    }
    return Object.entries(bodies).map(([kind, bodiesOf], index, { length }) => ({
      title: `${title}: ${kind}`,
      spoilsNode: title === 'console deleteTopic' && index === length - 1,
      async send(node) {
        for (const body of bodiesOf()) await call(node, urlOf(node), method, body)
      },
    }))
  })
  const atOnce = (title: string, urlOf: (node: CostlyNode) => string): CostlyInput => ({
    title: `${title}: many objects, on 12 connections at once`,
    async send(node) {
      const [body] = bodies['many objects']!()
      await Promise.all(range(12).map(() => call(node, urlOf(node), 'POST', body)))
    },
  })
  const pipelined = ['livez', 'readyz', 'readyz?rolling', 'metrics', ''].map(
    (path): CostlyInput => ({
      title: `health /${path}: 5,000 requests on one connection`,
      send: (node) => pipeline(node.consoleUrl + path, 5000, `${node.consoleLogin}\r\n`),
    }),
  )
  return [
    ...withBodies,
    atOnce('console messages', (node) => `${node.consoleUrl}api/messages`),
    atOnce('registry POST /subjects/:subject/versions', (node) => `${node.registryUrl}/subjects/${existing}/versions`),
    ...pipelined,
    { title: 'health /readyz?rolling: 1,000 requests in a cluster', send: floodRollingCheck },
  ]
}

const withSchema = new WeakSet<CostlyNode>()

async function call(node: CostlyNode, url: string, method: string, body?: string): Promise<void> {
  if (!withSchema.has(node))
    await node.call(`${node.registryUrl}/subjects/${existing}/versions`, 'POST', JSON.stringify(usual))
  withSchema.add(node)
  const { status, text } = await node.call(url, method, body)
  // 503 is the console's status for a retriable error of the broker, such as an unknown partition.
  ok(status < 500 || status === 503, `${status} ${text.slice(0, 200)}`)
}

/** Sends the requests without waiting for responses, and reads all responses. */
async function pipeline(url: string, count: number, headers = ''): Promise<void> {
  const { port, pathname, search } = new URL(url)
  const socket = connect({ host: '127.0.0.1', port: Number(port) })
  const request = (more: string) => `GET ${pathname}${search} HTTP/1.1\r\nHost: localhost\r\n${headers}${more}\r\n`
  socket.write(request('').repeat(count - 1) + request('Connection: close\r\n'))
  await once(socket.resume(), 'close')
}

/** The rolling check connects to the other brokers, so this needs a second one. It must not get a connection for each request. */
async function floodRollingCheck({ command }: CostlyNode): Promise<void> {
  const ports = await freePorts(2)
  const forNode = (id: number) => ({ config: { 'http.port': ports[id - 1]! } })
  const options = { nodeCount: 2, nodeOptions: command.slice(0, -1), main: command.at(-1), forNode }
  await using _cluster = await ClusterProcesses.start(options)
  const connectionCount = async () => {
    const text = await (await fetch(`http://127.0.0.1:${ports[1]}/metrics`)).text()
    const series = [...text.matchAll(/^kafka_\w*connection_creation_total\S* (\d+)/gm)]
    return series.reduce((sum, [, each]) => sum + Number(each), 0)
  }
  const before = await connectionCount()
  await pipeline(`http://127.0.0.1:${ports[0]}/readyz?rolling`, 1000)
  const opened = (await connectionCount()) - before
  ok(opened < 100, `The node has opened ${opened} connections`)
}
