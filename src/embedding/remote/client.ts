import { createRealPlatform } from '../../foundation/platform/index.ts'
import { invalid } from '../helpers/arguments.ts'
import { ObservationError } from '../helpers/errors.ts'
import { type HelperBackend, testHelpers } from '../helpers/test-helpers.ts'
import type { RecordsOptions, TestHelpers } from '../helpers/types.ts'
import {
  type HelperAddress,
  host,
  messageReader,
  receivedRecord,
  type SentRecord,
  type ServerMessage,
  send,
} from './channel.ts'

const connectTimeoutMs = 10_000

/** The helpers of the broker that `serveHelpers` serves at `address`. */
export function remoteHelpers(bootstrapServers: string, address: HelperAddress): TestHelpers {
  const forRecords = async (method: keyof HelperBackend, args: unknown[], options: RecordsOptions) =>
    (await call<SentRecord[]>(address, method, args, options)).map(receivedRecord)
  return testHelpers(bootstrapServers, {
    produce: (topic, records, options) => forRecords('produce', [topic, records], options),
    records: (topic, options) => forRecords('records', [topic], options),
    waitForRecords: (topic, count, options) => forRecords('waitForRecords', [topic, count], options),
    waitForGroup: (groupId, state, options = {}) => call(address, 'waitForGroup', [groupId, state], options),
    waitForConsumers: (groupId, options = {}) => call(address, 'waitForConsumers', [groupId], options),
    waitForCatchUp: (groupId, options = {}) => call(address, 'waitForCatchUp', [groupId], options),
    queue: (groupId, topic, options = {}) => call(address, 'queue', [groupId, topic], options),
    waitForQueue: (groupId, topic, options = {}) => call(address, 'waitForQueue', [groupId, topic], options),
    tier: (topic, options = {}) => call(address, 'tier', [topic], options),
  })
}

async function call<Result>(
  { port, secret }: HelperAddress,
  method: keyof HelperBackend,
  args: readonly unknown[],
  { where, ...options }: RecordsOptions,
): Promise<Result> {
  if (where !== undefined && typeof where !== 'function') throw invalid('where', 'a function', where)
  const ended = (cause: unknown) => new ObservationError('BROKER_ENDED', 'The shared broker has stopped', { cause })
  const { network } = createRealPlatform()
  const socket = await network.connect({ host, port, timeoutMs: connectTimeoutMs }).catch((error: unknown) => {
    throw ended(error)
  })
  const last = Promise.withResolvers<Exclude<ServerMessage, { kind: 'match' }>>()
  const onMessage = async (message: ServerMessage) => {
    if (message.kind !== 'match') return last.resolve(message)
    send(socket, { kind: 'verdict', id: message.id, matches: Boolean(await where?.(receivedRecord(message.record))) })
  }
  try {
    socket.start({
      onData: messageReader<ServerMessage>((message) => void onMessage(message).catch(last.reject)),
      onClose: (error) => last.reject(ended(error)),
    })
    last.promise.catch(() => undefined) // `send` may throw before it is awaited
    socket.write([Buffer.from(secret)])
    send(socket, { kind: 'call', method, args: [...args, where === undefined ? options : { ...options, where: true }] })
    const response = await last.promise
    if (response.kind === 'result') return response.value as Result
    // Created here, so that the stack leads to the test.
    throw response.code ? new ObservationError(response.code, response.message) : new Error(response.message)
  } finally {
    socket.destroy()
  }
}
