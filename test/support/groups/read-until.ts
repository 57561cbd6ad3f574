import { connect } from '../../../src/client.ts'
import { until } from '../condition.ts'

/** The values that a member of `group` reads from `orders`, until it has read `last`. Rejects if the consumer fails. */
export async function readUntil(
  { bootstrapServers }: { readonly bootstrapServers: string },
  group: string,
  last: string,
): Promise<string[]> {
  await using client = await connect({ bootstrapServers })
  const read: string[] = []
  const consumer = await client.consume({ group, topics: 'orders', from: 'earliest' }, ({ value }) => {
    read.push(String(value))
  })
  await Promise.race([consumer.done, until(() => read.includes(last), `${last} is read`)])
  await consumer.stop()
  return read
}
