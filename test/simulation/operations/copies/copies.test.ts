import { expect, test } from 'vitest'
import { createTopics } from '../../../../src/client/engine/admin/topics.ts'
import { endOffsets } from '../../../../src/operations/copy/quiet.ts'
import { Mirror } from '../../../../src/operations/mirror/index.ts'
import { Site } from '../../simulator/cluster/site.ts'
import { History } from '../../simulator/node/history.ts'
import { createSimulation } from '../../simulator/platform/index.ts'
import { topic, topicPartitions, writePlain } from './workload.ts'

test('a mirror waits while it asks a replaced leader whose log is shorter than the copy', async () => {
  const simulation = createSimulation({ seed: 1, tracing: 'none' })
  const { platform } = simulation.host('mirror')
  const history = new History([])
  const [source, target] = [new Site(simulation, history, 's', 3), new Site(simulation, history, 't', 1)]
  for (const server of [...source.servers, ...target.servers]) server.start()
  await simulation.runUntil(() => [...source.servers, ...target.servers].every(({ isUp }) => isUp))
  await simulation.runFor(1000)
  const [stale, ...others] = source.servers
  const notices: string[] = []
  const follow = async (servers: typeof others) => {
    const clusters = { source: await source.connect(platform, servers), target: await target.connect(platform) }
    const mirror = await Mirror.open({ ...clusters, topics: [], onNotice: (text) => notices.push(text) })
    return { follower: mirror.follower, ended: mirror.run() }
  }
  const writer = await simulation.run(source.connect(platform, others))
  const assignment = topicPartitions.map(() => [1, 2, 3])
  await simulation.run(
    createTopics(writer, [{ name: topic, partitions: -1, replicationFactor: -1, assignment, configs: {} }]),
  )
  await simulation.runFor(1000)
  simulation.network.partition(['s1'], ['s2', 's3'])
  await simulation.runFor(10_000)
  await simulation.run(writer.retrying(() => writePlain(writer)))
  const ends = await simulation.run(endOffsets(writer, topicPartitions))
  const first = await simulation.run(follow(others))
  await simulation.run(first.follower.catchUp(ends))

  const second = await simulation.run(follow([stale!]))
  await simulation.runFor(3000)
  simulation.network.healAll()
  await simulation.runFor(5000)
  expect(notices.filter((text) => text.includes('has stopped'))).toEqual([])
  await simulation.run(second.follower.catchUp(ends))
})
