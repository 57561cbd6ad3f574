import type { SchemaFormat } from '../format.ts'
import { parseDataJson } from '../json-text.ts'
import { refuseFlaw } from '../refusal.ts'
import { decodeProtobuf, encodeProtobuf, protobufExample } from './codec.ts'
import { protobufIncompatibilities } from './compatibility.ts'
import { loadProtobuf, type ProtobufSchema } from './load.ts'
import { runtime, wellKnown } from './model.ts'
import { printProto } from './print.ts'

export const protobufFormat: SchemaFormat<ProtobufSchema> = {
  read: loadProtobuf,
  check({ flaws, describe }, onFlaw = refuseFlaw) {
    for (const flaw of [...flaws, ...describe().problems]) onFlaw(flaw)
  },
  store({ file, describe, isFromDescriptor }, normalize) {
    // A descriptor has only full names, and is the same schema as its text.
    const canonical = { qualifies: true, sorts: normalize }
    return {
      storedText: printProto(file, { qualifies: normalize, sorts: normalize }),
      canonicalText: printProto(describe(), canonical),
      isFromDescriptor,
      ...(file.customOptions.size > 0 && { bareText: printProto({ ...file, customOptions: new Map() }, canonical) }),
    }
  },
  incompatibilities: (reader, writer) => protobufIncompatibilities(reader.desc, writer.desc),
  decode: ({ desc }, payload) => decodeProtobuf(desc, payload).json,
  encode: ({ desc }, json, messageName) => encodeProtobuf(desc, parseDataJson(json), messageName),
  example: ({ desc }, choice) => protobufExample(desc, choice),
}

/** The file descriptor in base64. */
export function serializeProtobuf({ describe }: ProtobufSchema): string {
  return Buffer.from(runtime().toBinary(wellKnown().FileDescriptorProtoSchema, describe().proto)).toString('base64')
}
