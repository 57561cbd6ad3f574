import type { Command } from 'commander'
import type { BrokerConnection, Cluster } from '../../client/engine/index.ts'
import { messageOf } from '../../foundation/base/index.ts'
import { apis } from '../../foundation/protocol/index.ts'
import { printLines, type ToolOptions, toolCommand, withToolCluster } from './tool.ts'

export function command(): Command {
  return toolCommand('Show the API versions of each broker').action((options: ToolOptions) =>
    withToolCluster(options, printVersions, { waits: false }),
  )
}

async function printVersions(cluster: Cluster): Promise<void> {
  for (const { nodeId, host, port, rack } of (await cluster.refresh([])).brokers) {
    // As in Kafka this is no failure: a health check inside a container may not reach the advertised address.
    const versions = await cluster.broker(nodeId).then(versionsText, (error: unknown) => `ERROR: ${messageOf(error)}`)
    await printLines([`${host}:${port} (id: ${nodeId} rack: ${rack} isFenced: false) -> ${versions}`])
  }
}

function versionsText({ served }: BrokerConnection): string {
  const lines = [...served]
    .sort(([left], [right]) => left - right)
    .map(([key, { min, max }]) => {
      const api = Object.values(apis).find((each) => each.key === key)
      const usable = api === undefined ? '' : ` [usable: ${Math.min(max, api.request.versions.max)}]`
      return `\t${api?.name ?? 'UNKNOWN'}(${key}): ${min === max ? min : `${min} to ${max}`}${usable}`
    })
  return `(\n${lines.join(',\n')}\n)`
}
