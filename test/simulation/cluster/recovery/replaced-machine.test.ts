import { expect, test } from 'vitest'
import { HandRunCluster } from '../../simulator/cluster/hand-run-cluster.ts'

test('a replaced machine is refused until it is readmitted, and its successor never is', async () => {
  const cluster = await HandRunCluster.start()
  await cluster.createTopic('orders')
  const restartWith = async (...settings: string[]) => {
    await cluster.stop([3])
    await cluster.serve([3], settings)
  }
  await restartWith('log.dirs=/successor', 'node.generation=1')
  await restartWith('log.dirs=/successor')
  await restartWith('log.dirs=/late-volume', 'node.generation=1')
  await restartWith('log.dirs=/successor', 'node.generation=1')

  await cluster.stop([3])
  cluster.launch([3])
  await cluster.until(() => cluster.refusalOf(3) !== undefined)
  expect(cluster.refusalOf(3)).toContain('set node.generation=2 here')

  await cluster.serve([3], ['node.generation=2'])
  expect(await cluster.produce('orders')).toBe(1)
})
