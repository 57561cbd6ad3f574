/** Starts a ZooKeeper ensemble and three brokers on free ports of this machine. Ctrl-C stops them and removes their data. */

import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { messageOf } from '../src/foundation/base/index.ts'
import { ClusterProcesses } from '../test/support/processes/cluster-processes.ts'
import { freePorts } from '../test/support/processes/free-ports.ts'
import { propertiesOf } from '../test/support/processes/kafka-broker.ts'
import { startEnsemble } from '../test/support/zookeeper/real-ensemble.ts'

try {
  await run()
} catch (error) {
  console.error(messageOf(error))
  process.exitCode = 1
}

async function run(): Promise<void> {
  if (spawnSync('java', ['-version']).status !== 0)
    throw new Error('ZooKeeper needs Java: apt-get install default-jre-headless')
  let interrupt = (): void => process.exit(130) // the ensemble kills its servers on exit
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interrupt())
  console.log('Starting three ZooKeeper servers and three brokers')
  await using ensemble = await startEnsemble()
  const interrupted = new Promise<void>((resolve) => {
    interrupt = resolve
  })
  const httpPorts = await freePorts(3)
  await using cluster = await ClusterProcesses.start({
    ensemble,
    config: { 'default.replication.factor': 3, 'min.insync.replicas': 2, 'http.host': '127.0.0.1' },
    forNode: (id) => ({ config: { 'http.port': httpPorts[id - 1]! } }),
  })
  const { folder, nodes, bootstrapServers } = cluster
  for (const id of cluster.ids) {
    writeFileSync(join(folder, `broker-${id}.properties`), propertiesOf(cluster.node(id).settings))
    cluster.node(id).program.copyOutputTo(join(folder, `broker-${id}.log`))
  }
  console.log(`
  Brokers    ${bootstrapServers} (pids ${nodes.map(({ program }) => program.pid).join(', ')})
  ZooKeeper  ${ensemble.connectString} (pids ${ensemble.pids().join(', ')})
  Console    ${httpPorts.map((port) => `http://127.0.0.1:${port}`).join(', ')}
  Logs       ${join(folder, 'broker-*.log')}
  Look       npm run -s rookery -- cluster -b ${bootstrapServers}
  Load       npm run -s rookery -- bench --rate 1000 --duration 60s -b ${bootstrapServers}
  Kill       kill -9 ${cluster.node(3).program.pid}, during that load: writes pause until the session of broker 3 expires
  Restart    npm start -- --config ${join(folder, 'broker-3.properties')}
  Stop       Ctrl-C, which also removes the data
`)
  await interrupted
}
