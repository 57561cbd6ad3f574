/**
 * rebalance: plans that move replicas between brokers, and their execution. It has its own face so that other commands do
 * not load it.
 *
 *     cluster-layout.ts   reads brokers, replicas and sizes
 *     planner/            computes the new replicas; pure
 *     move-plan.ts        turns these into moves, and finds the obstacles
 *     move-runner.ts      runs the moves in batches, under the throttle of batch-throttle.ts
 *     brokers.ts          lists and unregisters brokers
 */
export { BatchThrottle } from './batch-throttle.ts'
export { type BrokerListing, brokersWithFixedVoters, listBrokers, unregisterBroker } from './brokers.ts'
export { type ClusterLayout, confirmLayout, expectAllTopicsVisible, readLayout } from './cluster-layout.ts'
export {
  addedReplicas,
  type BrokerChange,
  brokersWithoutRoom,
  changesReplicas,
  type Move,
  type MovePlan,
  planMoves,
} from './move-plan.ts'
export { bytesToCopy, type RunProgress, runMoves } from './move-runner.ts'
export { planReassignments } from './planner/reassignment-plan.ts'
