import { test } from 'vitest'
import { until } from '../../support/condition.ts'
import { ClusterProcesses } from '../../support/processes/cluster-processes.ts'

test.concurrent.for([
  ['the controller', { nodeCount: 3 }],
  ['a broker without a vote', { nodeCount: 2, controllerCount: 1 }],
] as const)(
  'with crash.detection.enable=false, %s is fenced only when its session ends',
  async ([, shape], { expect }) => {
    await using cluster = await ClusterProcesses.start({ ...shape, config: { 'crash.detection.enable': 'false' } })
    let victim = 'controllerCount' in shape ? 2 : -1
    await until(async () => {
      if (victim < 0) victim = await cluster.controller(1)
      return victim > 0
    }, 'a controller')
    await cluster.node(victim).kill()
    const fencings = () =>
      cluster.ids
        .flatMap((id) => cluster.node(id).logLines())
        .filter(({ brokerId, msg }) => brokerId === victim && String(msg).endsWith('fencing it'))
    await until(() => fencings().length > 0, 'the victim is fenced')
    expect(fencings()[0]?.msg).toBe('broker silent, fencing it')
  },
)
