import type { SchemaFormat } from '../format.ts'
import { parseDataJson } from '../json-text.ts'
import { decodeProtobuf, encodeProtobuf, protobufExample } from './codec.ts'
import { protobufIncompatibilities } from './compatibility.ts'
import { loadProtobuf, type ProtobufSchema } from './load.ts'
import { runtime, wellKnown } from './model.ts'
import { printProto } from './print.ts'

export const protobufFormat: SchemaFormat<ProtobufSchema> = {
  read: loadProtobuf,
  store: ({ file }, normalize) => ({
    storedText: printProto(file, { qualifies: normalize, sorts: normalize }),
    // A descriptor has only full names, and is the same schema as its text.
    canonicalText: printProto(file, { qualifies: true, sorts: normalize }),
  }),
  incompatibilities: (reader, writer) => protobufIncompatibilities(reader.desc, writer.desc),
  decode: ({ desc }, payload) => decodeProtobuf(desc, payload).json,
  encode: ({ desc }, json, messageName) => encodeProtobuf(desc, parseDataJson(json), messageName),
  example: ({ desc }, choice) => protobufExample(desc, choice),
}

/** The file descriptor in base64. It has no custom options. */
export function serializeProtobuf({ file }: ProtobufSchema): string {
  return Buffer.from(runtime().toBinary(wellKnown().FileDescriptorProtoSchema, file.proto)).toString('base64')
}
