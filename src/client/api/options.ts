import { isObject, topicNameError } from '../../foundation/base/index.ts'
import { check, connectProblems, integerProblems, isName, requireValid, unknownNames } from '../engine/index.ts'
import type { ClientOptions } from './types.ts'

const optionNames = [
  'bootstrapServers',
  'tls',
  'sasl',
  'clientId',
  'timeoutMs',
  'compression',
  'partitioner',
  'maxBufferBytes',
  'serialize',
  'deserialize',
  'rack',
  'signal',
] satisfies (keyof ClientOptions)[]
const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd']

/** Throws a `ClientError` that names every problem. */
export function checkClientOptions(options: ClientOptions): void {
  if (!isObject(options as unknown)) requireValid(['connect: expected an object with bootstrapServers'])
  const { compression = 'none', partitioner, maxBufferBytes, serialize, deserialize, signal } = options
  requireValid([
    ...unknownNames(options, optionNames, 'connect'),
    ...connectProblems(options),
    ...check('compression', compression, codecs.includes(compression), `one of ${codecs.join(', ')}`),
    ...integerProblems('maxBufferBytes', maxBufferBytes, 1, Number.MAX_SAFE_INTEGER),
    ...Object.entries({ partitioner, serialize, deserialize }).flatMap(([name, value]) =>
      check(name, value, value === undefined || typeof value === 'function', 'a function'),
    ),
    ...check(
      'rack',
      options.rack,
      options.rack === undefined || (isName(options.rack) && options.rack !== ''),
      'the broker.rack of the nearest brokers',
    ),
    ...signalProblems(signal),
  ])
}

export function signalProblems(signal: AbortSignal | undefined): string[] {
  const isValid = signal === undefined || (typeof signal?.aborted === 'boolean' && 'addEventListener' in signal)
  return check('signal', signal, isValid, 'an AbortSignal')
}

export function topicProblems(topic: unknown): string[] {
  if (typeof topic !== 'string') return check('The topic', topic, false, 'a topic name')
  const problem = topicNameError(topic)
  return problem === undefined ? [] : [problem]
}
