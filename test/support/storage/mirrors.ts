/** Mirrors in this process. */

import { onTestFinished } from 'vitest'
import { Cluster, describeTopicSettings, expectNoError } from '../../../src/client/engine/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { apis, resourceTypes } from '../../../src/foundation/protocol/index.ts'
import { setTopicSettings } from '../../../src/operations/copy/target-topics.ts'
import { Mirror, type MirrorOptions } from '../../../src/operations/mirror/index.ts'

interface Address {
  readonly bootstrapServers: string
}

/** A client that is closed at the end of the test. */
export async function clientOf({ bootstrapServers }: Address): Promise<Cluster> {
  const cluster = await Cluster.connect({ platform: createRealPlatform(), bootstrapServers, timeoutMs: 60_000 })
  onTestFinished(() => cluster.close())
  return cluster
}

/** Like `rookery mirror run`. It is stopped at the end of the test. */
export async function startMirror(from: Address, to: Address, options: Partial<MirrorOptions> = {}) {
  const notices: string[] = []
  const [source, target] = [await clientOf(from), await clientOf(to)]
  const mirror = await Mirror.open({ source, target, topics: [], onNotice: (text) => notices.push(text), ...options })
  const ended = mirror.run()
  const stop = async () => {
    mirror.stop()
    await ended
  }
  onTestFinished(stop)
  return { mirror, notices, ended, stop }
}

/** Applies a topic's declared settings as Terraform's provider does: one request replaces them all. */
export async function replaceSettings(client: Cluster, topic: string, declared: Record<string, string>): Promise<void> {
  const configs = Object.entries(declared).map(([name, value]) => ({ name, value }))
  const resources = [{ resourceType: resourceTypes.topic, resourceName: topic, configs }]
  const { responses } = await (await client.any()).call(apis.AlterConfigs, { resources, validateOnly: false })
  expectNoError(`Settings of ${topic}`, responses[0]!.errorCode, responses[0]!.errorMessage)
}

/** A topic's own settings, as other tools see them. */
export async function listedSettings(client: Cluster, topic: string): Promise<Record<string, string>> {
  return Object.fromEntries((await describeTopicSettings(client, [topic], null))[0]!.own)
}

/** Applies a topic's declared settings as some operators do: each other key is deleted by name. */
export async function reconcileSettings(
  client: Cluster,
  topic: string,
  declared: Record<string, string>,
): Promise<void> {
  for (const key of Object.keys({ ...declared, ...(await listedSettings(client, topic)) })) {
    await setTopicSettings(client, new Map([[topic, new Map([[key, declared[key] ?? null]])]]))
  }
}

/** The arguments of the first repair that each line of a command's output suggests for a topic's state. */
export function repairsIn(output: string): string[] {
  return [...output.matchAll(/and run `rookery (configs alter topic [^`]+)`/g)].map(([, line]) => line!)
}
