import { createRequire } from 'node:module'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { messageOf } from '../../foundation/base/index.ts'
import { RpcError } from './errors.ts'
import type { MessageCodec, NodeMessages } from './messages.ts'

// The package's root is three directories above this source, and two above a chunk of the build.
const protoFile = join(import.meta.dirname, import.meta.url.endsWith('.ts') ? '../../..' : '../..', 'proto/node.proto')

/** The codecs of `proto/node.proto`. */
export const nodeMessages: NodeMessages = {
  peerMessage: codec('PeerMessage', 'Converse', 'request'),
  describeRequest: codec('DescribeRequest', 'Describe', 'request'),
  nodeDescription: codec('NodeDescription', 'Describe', 'response'),
  controllerRequest: codec('ControllerRequest', 'Ask', 'request'),
  controllerResponse: codec('ControllerResponse', 'Ask', 'response'),
  followRequest: codec('FollowRequest', 'Follow', 'request'),
  metadataUpdate: codec('MetadataUpdate', 'Follow', 'response'),
}

let service: Readonly<Record<string, MethodCodecs>> | undefined

/** Loads protobuf and reads the file with the first message. A quorum of one may never see one. */
function codecsOf(method: string): MethodCodecs {
  if (service === undefined) {
    const { loadSync } = createRequire(import.meta.url)('@grpc/proto-loader') as typeof import('@grpc/proto-loader')
    const definition = loadSync(protoFile, { longs: Number, enums: String, defaults: true, oneofs: true })
    service = definition['rookery.v1.Node'] as Readonly<Record<string, MethodCodecs>>
  }
  return service[method]!
}

interface MethodCodecs {
  readonly requestSerialize: (message: object) => Buffer
  readonly requestDeserialize: (bytes: Buffer) => object
  readonly responseSerialize: (message: object) => Buffer
  readonly responseDeserialize: (bytes: Buffer) => object
}

function codec<Message extends object>(
  name: string,
  method: string,
  side: 'request' | 'response',
): MessageCodec<Message> {
  const serialize = `${side}Serialize` as const
  const deserialize = `${side}Deserialize` as const
  return {
    encode: (message) => withChecksum(codecsOf(method)[serialize](message)),
    decode(bytes) {
      const decode = codecsOf(method)[deserialize]
      try {
        return decode(checked(bytes)) as Message
      } catch (error) {
        throw new RpcError('invalid-message', `Malformed ${name}: ${messageOf(error)}`, { cause: error })
      }
    },
  }
}

/** Field 15 as a fixed32. No message has such a field of its own. */
const checksumTag = 0x7d
const checksumBytes = 5

/** TCP's own checksum misses errors of a router's memory, and one wrong bit in an entry would stay for good. */
function withChecksum(body: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(checksumBytes + body.length)
  bytes[0] = checksumTag
  bytes.writeUInt32LE(crc32(body), 1)
  body.copy(bytes, checksumBytes)
  return bytes
}

/**
 * A message without a checksum is read too, so that a release that sends none is refused by name. A CRC that matches counts
 * under any tag, so that a damaged tag doesn't pass for such a message.
 */
function checked(bytes: Buffer): Buffer {
  const body = bytes.subarray(checksumBytes)
  if (bytes.length >= checksumBytes && bytes.readUInt32LE(1) === crc32(body)) return body
  if (bytes[0] === checksumTag) throw new Error('its checksum does not match')
  return bytes
}
