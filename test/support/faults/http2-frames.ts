/** Random HTTP/2 conversations (RFC 9113) of a caller that cancels, breaks off and breaks the rules. */
import type { Prng } from '../../simulation/simulator/platform/prng.ts'

const types = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, goAway: 7, window: 8, continuation: 9 }
const endsStream = 1
const endsHeaders = 4
const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')
const methods = ['Describe', 'Ask', 'Follow', 'Converse', 'SendSnapshot', 'Unknown']
const paths = ['/', '/grpc.health.v1.Health/Check', ...methods.map((name) => `/rookery.v1.Node/${name}`)]

/** The bytes of one connection, in the pieces in which they are sent. */
export function randomConversation(random: Prng): Buffer[] {
  const frames = [preface, frame(types.settings, 0, 0)]
  for (let stream = 1, last = random.between(1, 9); stream <= last; stream += 2) {
    frames.push(...request(random, stream))
    while (random.chance(0.6)) frames.push(anyFrame(random, random.chance(0.8) ? stream : random.int(12)))
  }
  const bytes = Buffer.concat(frames)
  if (random.chance(0.1)) bytes[random.int(bytes.length)] = random.int(256)
  const end = random.chance(0.2) ? random.int(bytes.length) : bytes.length
  const cuts = Array.from({ length: random.int(4) }, () => random.int(end + 1))
  // A caller that waits for the listener's settings gets further.
  if (random.chance(0.5)) cuts.push(Math.min(end, preface.length + 9))
  const bounds = [...new Set([0, ...cuts, end])].sort((a, b) => a - b)
  return bounds.slice(1).map((bound, index) => bytes.subarray(bounds[index], bound))
}

function request(random: Prng, stream: number): Buffer[] {
  const fields = {
    ':method': random.pick(['POST', 'POST', 'POST', 'GET', 'HEAD']),
    ':scheme': 'http',
    ':path': random.pick(paths),
    ':authority': 'node',
    ...(random.chance(0.8) && { 'content-type': 'application/grpc', te: 'trailers' }),
    ...(random.chance(0.2) && { 'grpc-timeout': random.pick(['1n', '1m', '1S', 'soon']) }),
    ...(random.chance(0.1) && { 'grpc-encoding': random.pick(['gzip', 'other']) }),
  }
  const literal = (text: string) => Buffer.concat([Buffer.of(text.length), Buffer.from(text)])
  const block = Buffer.concat(Object.entries(fields).flatMap((field) => [Buffer.of(0), ...field.map(literal)]))
  const flags = random.chance(0.3) ? endsStream : 0
  if (random.chance(0.9)) return [frame(types.headers, flags | endsHeaders, stream, block)]
  const cut = random.int(block.length)
  return [
    frame(types.headers, flags, stream, block.subarray(0, cut)),
    frame(types.continuation, endsHeaders, stream, block.subarray(cut)),
  ]
}

function anyFrame(random: Prng, stream: number): Buffer {
  const noise = (length: number) => Buffer.from(Array.from({ length }, () => random.int(256)))
  const message = noise(random.pick([0, 0, 3, 40]))
  const cancel = () => frame(types.reset, 0, stream, numbers(random.pick([0, 2, 8, 8])))
  const send = () => {
    const claimedBytes = random.chance(0.9) ? message.length : random.int(2 ** 32)
    const prefix = Buffer.concat([Buffer.of(Number(random.chance(0.1))), numbers(claimedBytes)])
    return frame(types.data, random.int(2), stream, Buffer.concat([prefix, message]))
  }
  return random.pick([
    cancel,
    cancel,
    cancel,
    send,
    send,
    send,
    () => frame(types.goAway, 0, 0, numbers(0, random.int(3))),
    () => frame(types.ping, random.int(2), 0, noise(8)),
    () => frame(types.settings, random.int(2), 0, random.chance(0.5) ? undefined : Buffer.of(0, 4, 0, 0, 0, 0)),
    () => frame(types.window, 0, random.pick([0, stream]), numbers(random.pick([0, 1, 2 ** 31 - 1]))),
    () => frame(random.int(12), random.int(256), stream, noise(random.int(20))),
  ])()
}

function frame(type: number, flags: number, stream: number, payload: Buffer = Buffer.alloc(0)): Buffer {
  return Buffer.concat([numbers(payload.length).subarray(1), Buffer.of(type, flags), numbers(stream), payload])
}

function numbers(...values: number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length)
  for (const [index, value] of values.entries()) bytes.writeUInt32BE(value, 4 * index)
  return bytes
}
