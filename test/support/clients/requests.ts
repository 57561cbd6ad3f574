import { setTimeout as sleep } from 'node:timers/promises'
import { KafkaClient } from '../../../src/foundation/network/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { apis, ErrorCode, errorByCode, errorName } from '../../../src/foundation/protocol/index.ts'

const timeoutMs = 30_000
const topicResource = 2
const platform = createRealPlatform()

export function connect(port: number): Promise<KafkaClient> {
  return KafkaClient.connect({ platform, host: '127.0.0.1', port, clientId: 'bench', timeoutMs })
}

/** Repeats a request after a retriable error. The pause is short, so that no figure measures the client's backoff. */
export async function accepted<Answer extends { readonly errorCode: number }>(
  name: string,
  request: () => Promise<Answer>,
): Promise<Answer> {
  const deadlineMs = performance.now() + timeoutMs
  for (;;) {
    const answer = await request()
    if (answer.errorCode === ErrorCode.NONE) return answer
    if (!errorByCode(answer.errorCode)?.retriable || performance.now() > deadlineMs)
      throw new Error(`${name} was answered with ${errorName(answer.errorCode)}`)
    await sleep(1)
  }
}

/** Resolves when the broker reports the new value. */
export async function setTopicConfig(client: KafkaClient, topic: string, name: string, value: string): Promise<void> {
  const resource = { resourceType: topicResource, resourceName: topic }
  await accepted('IncrementalAlterConfigs', async () => {
    const resources = [{ ...resource, configs: [{ name, configOperation: 0, value }] }]
    return (await client.request(apis.IncrementalAlterConfigs, 1, { resources, validateOnly: false })).responses[0]!
  })
  for (const deadlineMs = performance.now() + timeoutMs; performance.now() < deadlineMs; await sleep(5)) {
    const resources = [{ ...resource, configurationKeys: [name] }]
    const { results } = await client.request(apis.DescribeConfigs, 2, { resources })
    if (results[0]?.configs[0]?.value === value) return
  }
  throw new Error(`${name} of ${topic} did not become ${value}`)
}
