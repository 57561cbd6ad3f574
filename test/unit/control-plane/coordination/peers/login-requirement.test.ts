import { expect, onTestFinished, test } from 'vitest'
import {
  type ClusterView,
  LoginRequirement,
  registeredFeatures,
} from '../../../../../src/control-plane/coordination/peers/login-requirement.ts'
import { createMemoryFiles, pause } from '../../../../../src/foundation/platform/index.ts'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { writeMetaProperties } from '../../../../../src/storage/log/directory/meta-properties.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'

type Release = 'old' | 'new'
const featuresOf = (release: Release) => registeredFeatures({ controllerLogin: release === 'new' ? {} : undefined })

/** Voters 1 to 3, of which those in `controllers` have registered. */
function viewOf(controllers: readonly Release[], brokers: readonly Release[]): ClusterView {
  const cluster = {
    controllers: () => controllers.map((each, index) => ({ controllerId: index + 1, features: featuresOf(each) })),
    brokers: () => brokers.map((each, index) => ({ brokerId: index + 11, features: featuresOf(each) })),
  }
  return { image: { cluster }, voterIds: [1, 2, 3] } as unknown as ClusterView
}

async function prepareNode() {
  const simulation = createSimulation({ seed: 1 })
  const platform = { files: createMemoryFiles(), timers: simulation.host('node').platform.timers }
  const directory = '/data'
  await platform.files.makeDirectory(directory)
  let view: ClusterView | undefined
  const id = 'AAAAAAAAAAAAAAAAAAAAAQ'
  return {
    format: () =>
      writeMetaProperties(platform.files, directory, { clusterId: id, nodeId: 1, directoryId: id } as never),
    async start(canAdmitCertificates = true) {
      const options = { directory, platform, logger: silentLogger, cluster: () => view }
      const requirement = await LoginRequirement.open({ ...options, canAdmitCertificates })
      onTestFinished(() => requirement.stop())
      return requirement
    },
    async see(next: ClusterView) {
      view = next
      await simulation.run(pause(platform.timers, 2000))
    },
  }
}

test('an upgraded node permanently requires SASL from peers once all brokers and voters have credentials', async () => {
  const node = await prepareNode()
  await node.format()
  const requirement = await node.start()
  for (const view of [
    viewOf(['new', 'new', 'old'], ['new']),
    viewOf(['new', 'new'], ['new']),
    viewOf(['new', 'new', 'new'], ['new', 'old']),
  ]) {
    await node.see(view)
    expect(requirement.isRequired).toBe(false)
  }
  // The fourth controller is no voter any more.
  await node.see(viewOf(['new', 'new', 'new', 'old'], ['new', 'new']))
  expect(requirement.isRequired).toBe(true)
  await node.see(viewOf(['old', 'old', 'old'], ['old']))
  expect(requirement.isRequired).toBe(true)
  await requirement.stop()
  expect((await node.start()).isRequired).toBe(true)
})

test('a node with an empty data directory requires SASL from peers, even among old-release nodes', async () => {
  const node = await prepareNode()
  await node.see(viewOf(['old', 'old', 'old'], ['old']))
  expect((await node.start()).isRequired).toBe(true)
  await node.format()
  expect((await node.start()).isRequired).toBe(true)
})

test('a node without a trust store requires SASL on the controller listener from its first start', async () => {
  const node = await prepareNode()
  await node.format()
  expect((await node.start(false)).isRequired).toBe(true)
})
