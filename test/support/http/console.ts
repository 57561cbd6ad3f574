import { applyReset, Cluster, recordContentOf, TopicWriter } from '../../../src/client/engine/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import type { Codec } from '../../../src/foundation/protocol/index.ts'
import type { Responses } from '../../../src/http/console/api/calls.ts'

/** Calls a console as its page does. A refusal throws its status and text. */
export async function callConsole<Name extends keyof Responses>(
  url: string,
  name: Name,
  input: object = {},
  headers: Record<string, string> = {},
): Promise<Responses[Name]> {
  const response = await fetch(`${url}api/${name}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    body: JSON.stringify(input),
  })
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`)
  return (await response.json()) as Responses[Name]
}

interface Target {
  readonly bootstrapServers: string
}

export async function withClient(target: Target, use: (cluster: Cluster) => Promise<void>): Promise<void> {
  const cluster = await Cluster.connect({
    platform: createRealPlatform(),
    bootstrapServers: target.bootstrapServers,
    timeoutMs: 60_000,
  })
  await use(cluster).finally(() => cluster.close())
}

/** Records have the fields of `rookery produce --json`. */
export function write(
  target: Target,
  topic: string,
  records: readonly (Record<string, unknown> & { partition?: number; timestamp?: number })[],
  codec: Codec = 'none',
): Promise<void> {
  return withClient(target, async (cluster) => {
    const producer = await TopicWriter.open(cluster, { topic, acks: -1, codec })
    for (const record of records)
      producer.add(
        { ...recordContentOf(record, 'A record'), timestamp: record.timestamp ?? Date.now() },
        record.partition,
      )
    await producer.flush()
  })
}

/** Commits `offsets`, one for each partition, for every group. */
export function commit(
  target: Target,
  groups: readonly string[],
  topic: string,
  offsets: readonly number[],
): Promise<void> {
  const resets = offsets.map((newOffset, partition) => ({ topic, partition, newOffset }))
  return withClient(target, async (cluster) => {
    await Promise.all(groups.map((group) => applyReset(cluster, group, resets)))
  })
}
