import { offsetsTopic } from '../../src/foundation/config/index.ts'
import type { KafkaClient } from '../../src/foundation/network/index.ts'
import { apis } from '../../src/foundation/protocol/index.ts'
import { accepted, connect, setTopicConfig } from '../../test/support/clients/requests.ts'
import { commitError, commitFrame, type FetchPosition } from '../load/frames.ts'
import { RawConnection } from '../load/raw-connection.ts'
import { flushMessages } from '../rig/side-by-side.ts'
import { sleep } from '../rig/waiting.ts'
import type { Side, Topic } from './side.ts'

const commitIntervalMs = 100
const sessionTimeoutMs = 300_000

/**
 * Runs `read` as the only member of a group, and commits `positions` ten times a second meanwhile.
 * The member assigns all partitions to itself, so it sends no subscription and no assignment.
 */
export async function asGroupMember<T>(
  side: Side,
  { target }: Topic,
  positions: readonly FetchPosition[],
  read: () => Promise<T>,
): Promise<T> {
  const groupId = 'readers'
  const client = await connect(await coordinatorPort(side, groupId))
  try {
    await applySyncMode(side, client)
    const protocols = [{ name: 'all', metadata: Buffer.alloc(0) }]
    const joining = {
      groupId,
      memberId: '',
      sessionTimeoutMs,
      rebalanceTimeoutMs: 30_000,
      protocolType: 'bench',
      protocols,
    }
    const { memberId, generationId } = await accepted('JoinGroup', () => client.request(apis.JoinGroup, 3, joining))
    const assignments = [{ memberId, assignment: Buffer.alloc(0) }]
    await accepted('SyncGroup', () =>
      client.request(apis.SyncGroup, 2, { groupId, generationId, memberId, assignments }),
    )
    let isReading = true
    const commitMeanwhile = async () => {
      for (; isReading; await sleep(commitIntervalMs)) {
        const partitions = positions.map(({ partition, offset }) => ({
          partitionIndex: partition,
          committedOffset: offset,
          committedMetadata: '',
        }))
        const topics = [{ name: target.topic, partitions }]
        const body = { groupId, generationIdOrMemberEpoch: generationId, memberId, topics }
        await accepted(
          'OffsetCommit',
          async () => (await client.request(apis.OffsetCommit, 7, body)).topics[0]!.partitions[0]!,
        )
      }
    }
    const reading = read().finally(() => {
      isReading = false
    })
    const [result] = await Promise.all([reading, commitMeanwhile()])
    await accepted('LeaveGroup', () => client.request(apis.LeaveGroup, 2, { groupId, memberId }))
    return result
  } finally {
    client.close()
  }
}

/** Each group commits the offsets of all partitions again and again, with one request in flight. For a single node. */
export async function commitOffsets(side: Side, { target }: Topic, groupCount: number, seconds: number) {
  const port = await coordinatorPort(side, 'group-0')
  const client = await connect(port)
  const frames: Buffer[] = []
  try {
    await applySyncMode(side, client)
    for (let i = 0; i < groupCount; i++) {
      const groupId = `group-${i}`
      // A coordinator responds with an error until it has loaded the group's partition.
      await accepted('OffsetFetch', () => client.request(apis.OffsetFetch, 5, { groupId, topics: [] }))
      frames.push(commitFrame(groupId, target.topic, target.partitions, 1))
    }
  } finally {
    client.close()
  }
  const latenciesMs: number[] = []
  await side.broker.begin()
  const startMs = performance.now()
  await Promise.all(frames.map((frame) => repeatCommit(port, frame, startMs + seconds * 1000, latenciesMs)))
  return { seconds: (performance.now() - startMs) / 1000, latenciesMs, usage: await side.broker.end() }
}

async function repeatCommit(port: number, frame: Buffer, endMs: number, latenciesMs: number[]): Promise<void> {
  const { promise: done, resolve, reject } = Promise.withResolvers<void>()
  const connection = await RawConnection.connect(port, reject)
  let sentMs = performance.now()
  connection.onResponse((answer) => {
    const error = commitError(answer)
    if (error !== 0) throw new Error(`OffsetCommit was answered with error ${error}`)
    const nowMs = performance.now()
    latenciesMs.push(nowMs - sentMs)
    sentMs = nowMs
    if (nowMs < endMs) connection.send(frame)
    else resolve()
  })
  connection.send(frame)
  await done.finally(() => connection.close())
}

/** The first call makes the broker create its offsets topic. */
async function coordinatorPort({ broker }: Side, key: string): Promise<number> {
  const client = await connect(broker.port)
  try {
    return (await accepted('FindCoordinator', () => client.request(apis.FindCoordinator, 2, { key }))).port
  } finally {
    client.close()
  }
}

function applySyncMode({ mode }: Side, client: KafkaClient): Promise<void> {
  return setTopicConfig(client, offsetsTopic, 'flush.messages', flushMessages[mode])
}
