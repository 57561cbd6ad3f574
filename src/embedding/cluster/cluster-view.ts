import type { NodeView } from '../../broker/node/index.ts'
import type { LocalCluster } from './local-cluster.ts'

/** A view that follows the running broker with the newest metadata, so that a console survives the loss of any node. */
export function clusterView(cluster: LocalCluster): NodeView {
  let last = cluster.newestNode()
  const current = (): NodeView => {
    if (cluster.isServing) last = cluster.newestNode()
    return last
  }
  return {
    restrictsClients: last.restrictsClients,
    get config() {
      return current().config
    },
    get image() {
      return current().image
    },
    get instruments() {
      return current().instruments
    },
    get brokerAccess() {
      return cluster.isServing ? current().brokerAccess : undefined
    },
    get clientChecks() {
      return cluster.isServing ? current().clientChecks : undefined
    },
    get schemaRegistry() {
      return current().schemaRegistry
    },
    topicConfig: (topic) => current().topicConfig(topic),
    unreachedVoters: () => current().unreachedVoters(),
    health: async (check, options) => {
      if (cluster.isServing) return await current().health(check, options)
      const problems = ['No broker of the cluster is running']
      return { ok: false, nodeId: last.brokerId, state: 'stopping', problems, warnings: [], codes: ['not-ready'] }
    },
  }
}
