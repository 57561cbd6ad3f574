import { join } from 'node:path'
import { expect, test } from 'vitest'
import { describeWithPeer } from '../support/processes/peers.ts'
import { runPeer } from '../support/processes/programs.ts'

// A connection in TIME_WAIT would protect a port by chance.
const setUp = `ip link set lo up
echo 40000 40299 >/proc/sys/net/ipv4/ip_local_port_range
echo 0 >/proc/sys/net/ipv4/tcp_max_tw_buckets
exec "$@"`

describeWithPeer('namespaces', 'when other sockets take every free port', (namespaces) => {
  async function run(scenario: string) {
    const main = [process.execPath, join(import.meta.dirname, 'scarce-ports/main.ts'), scenario]
    const { exitCode, stdout, output } = await runPeer(namespaces, ['sh', '-ec', setUp, 'sh', ...main])
    expect(exitCode, output).toBe(0)
    return JSON.parse(stdout)
  }

  test('a node of startCluster keeps its ports until the cluster stops', async () => {
    const { ports, takenWhileDown, portsAfterRestarts, takenAtEnd } = await run('embedded')
    expect(takenWhileDown).toEqual([])
    expect(portsAfterRestarts).toEqual(ports)
    expect(takenAtEnd.toSorted()).toEqual(ports.toSorted())
  })

  test('rookery start --nodes --port 0 keeps the ports of nodes that do not run', async () => {
    const { ports, takenWhileDown } = await run('command-line')
    expect(new Set(ports).size).toBe(9)
    expect(takenWhileDown).toEqual([])
  })
})
