import { type Cluster, describeLoad } from '../../client/engine/index.ts'
import { type ClientLoad, loopStateText, nameText, percentText, suggested } from '../../foundation/base/index.ts'
import { type DoctorFinding, warn } from './finding.ts'

/** One finding for each broker with a full or throttled event loop. Other checks report a broker that is down. */
export async function checkLoad(cluster: Cluster): Promise<readonly DoctorFinding[]> {
  const { loops, clients } = await describeLoad(cluster)
  const overloaded = loops.filter(({ state }) => state !== 'ok').sort((left, right) => right.busyShare - left.busyShare)
  const hasOtherBrokers = new Set(loops.map(({ nodeId }) => nodeId)).size > 1
  return Array.from(
    Map.groupBy(overloaded, ({ nodeId }) => nodeId),
    ([nodeId, ofNode]) => {
      const { state, busyShare, throttledShare } = ofNode[0]!
      const isThrottled = state === 'throttled'
      const figure = isThrottled
        ? `waits for a processor ${percentText(throttledShare)}`
        : `is busy ${percentText(busyShare)}`
      const top = clients.find((client) => client.nodeId === nodeId)!
      const advice = [
        ...(isThrottled ? ["Raise the node's CPU limit, or stop other programs on its machine"] : []),
        '`rookery clients` lists the clients, and `rookery quotas set --request-percentage` limits one',
        ...(hasOtherBrokers
          ? [`\`${suggested`rookery leaders demote ${nodeId}`}\` moves the node's leaders to other brokers`]
          : []),
      ]
      return warn(
        'load',
        `Node ${nodeId}: The event loop is ${loopStateText(state)}: it ${figure} of the time. ${clientText(top)}`,
        advice.join('. '),
      )
    },
  )
}

function clientText({ user, clientId, clientIdCount, address, loopShare, costliestApi }: ClientLoad): string {
  const ids = clientIdCount > 1 ? `${clientIdCount} client ids like` : 'client id'
  const who = [user && `user ${user}`, `${ids} ${JSON.stringify(clientId)}`, address && `from ${address}`].filter(
    Boolean,
  )
  return `The costliest client takes ${percentText(loopShare)}, mostly for ${costliestApi}: ${nameText(who.join(', '))}`
}
