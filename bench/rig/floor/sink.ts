import { mkdirSync, rmSync } from 'node:fs'
import { createServer, Socket, type SocketConstructorOpts } from 'node:net'
import { join } from 'node:path'
import {
  apis,
  crc32c,
  decodeMessage,
  encodeResponse,
  Reader,
  readRequestHeader,
} from '../../../src/foundation/protocol/index.ts'
import { FloorStore, type PartitionFile } from './store.ts'

/**
 * The floor: the least that a Node process must do to acknowledge synced batches. It checks each CRC, assigns offsets, and stores
 * the batches (store.ts). It serves the requests of the load generator and of `Side` only. Its argument is a node's settings, as JSON.
 */
const topics = new Map<string, PartitionFile[]>()
const inputBytes = 2 * 2 ** 20
const partitionResponseBytes = 30
const { 'log.dirs': directory, listeners } = JSON.parse(process.argv[2]!) as Record<'log.dirs' | 'listeners', string>
const port = Number(/:(\d+)/.exec(listeners)![1])
mkdirSync(directory)
const store = new FloorStore(directory)
createServer({ noDelay: true, pauseOnConnect: true }, serve).listen(port, '127.0.0.1', () => console.log('serving'))

/** Reads into one buffer, which only a socket of its own around the accepted handle allows. */
function serve(accepted: Socket): void {
  const input = Buffer.allocUnsafeSlow(inputBytes)
  let start = 0
  let end = 0
  const callback = (count: number): boolean => {
    end += count
    while (end - start >= 4) {
      const next = start + 4 + input.readInt32BE(start)
      if (next > end) break
      if (input.readInt16BE(start + 4) === apis.Produce.request.apiKey) produce(socket, input, start + 4, next)
      else void administer(socket, Buffer.from(input.subarray(start + 4, next)))
      start = next
    }
    if (start < end && end < inputBytes / 2) return true
    end = input.copy(input, 0, start, end)
    start = 0
    return true
  }
  const { _handle: handle } = accepted as unknown as { _handle: unknown }
  const onread = { buffer: () => input.subarray(end), callback }
  const socket: Socket = new Socket({ handle, onread } as SocketConstructorOpts)
  socket.on('error', () => socket.destroy()).resume()
}

/** Version 7, with one topic. */
function produce(socket: Socket, input: Buffer, start: number, end: number): void {
  const { ring } = store
  const request = store.add(input, start, end, () => {
    if (socket.writableCorked === 0) {
      socket.cork()
      process.nextTick(() => socket.uncork())
    }
    socket.write(response)
  })
  const name = request + 22 + ring.readInt16BE(request + 8)
  const partitions = name + 6 + ring.readInt16BE(name)
  const count = ring.readInt32BE(partitions - 4)
  const files = topics.get(ring.toString('latin1', name + 2, partitions - 4))!
  const response = Buffer.allocUnsafe(16 + partitions - name + count * partitionResponseBytes).fill(0)
  response.writeInt32BE(response.length - 4, 0)
  response.writeInt32BE(ring.readInt32BE(request + 4), 4)
  response.writeInt32BE(1, 8)
  let to = 12 + ring.copy(response, 12, name, partitions)
  for (let i = 0, at = partitions; i < count; i++, to += partitionResponseBytes) {
    const index = ring.readInt32BE(at)
    const batch = at + 8
    at = batch + ring.readInt32BE(at + 4)
    if (crc32c(ring.subarray(batch + 21, at)) !== ring.readUInt32BE(batch + 17)) throw new Error('A CRC is wrong')
    const file = files[index]!
    ring.writeUIntBE(file.endOffset, batch + 2, 6)
    response.writeInt32BE(index, to)
    response.writeUIntBE(file.endOffset, to + 8, 6)
    file.endOffset += ring.readInt32BE(batch + 57)
    file.chunks.push(ring.subarray(batch, at))
  }
}

async function administer(socket: Socket, frame: Buffer): Promise<void> {
  const reader = new Reader(frame)
  const { apiKey, apiVersion: version, correlationId } = readRequestHeader(reader)
  const send = (chunks: Buffer[]) => void socket.write(Buffer.concat(chunks))
  const { CreateTopics, DeleteTopics, ListOffsets, Metadata } = apis
  if (apiKey === CreateTopics.request.apiKey) {
    const { name, numPartitions } = decodeMessage(CreateTopics.request, version, reader).topics[0]!
    const files = Array.from({ length: numPartitions }, (_, index) => store.open(join(directory, `${name}-${index}`)))
    topics.set(name, files)
    send(
      encodeResponse(CreateTopics.response, version, correlationId, {
        topics: [{ name, errorCode: 0, errorMessage: null }],
      }),
    )
  } else if (apiKey === DeleteTopics.request.apiKey) {
    const name = decodeMessage(DeleteTopics.request, version, reader).topicNames[0]!
    const files = topics.get(name)!
    topics.delete(name)
    await store.close(files)
    for (const index of files.keys()) rmSync(join(directory, `${name}-${index}`))
    send(encodeResponse(DeleteTopics.response, version, correlationId, { responses: [{ name, errorCode: 0 }] }))
  } else if (apiKey === ListOffsets.request.apiKey) {
    const { name } = decodeMessage(ListOffsets.request, version, reader).topics[0]!
    const partitions = topics
      .get(name)!
      .map(({ endOffset }, partitionIndex) => ({ partitionIndex, errorCode: 0, offset: endOffset }))
    send(encodeResponse(ListOffsets.response, version, correlationId, { topics: [{ name, partitions }] }))
  } else {
    const name = decodeMessage(Metadata.request, version, reader).topics![0]!.name!
    const replicas = { errorCode: 0, leaderId: 1, replicaNodes: [1], isrNodes: [1] }
    const partitions = topics.get(name)!.map((_, partitionIndex) => ({ partitionIndex, ...replicas }))
    const body = { brokers: [{ nodeId: 1, host: '127.0.0.1', port }], topics: [{ errorCode: 0, name, partitions }] }
    send(encodeResponse(Metadata.response, version, correlationId, body))
  }
}
