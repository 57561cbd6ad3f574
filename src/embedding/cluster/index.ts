/**
 * embedding/cluster: several nodes in one process, for the tests of programs. Each is a whole node as `startNode`
 * puts it together, with gRPC between them; wrappers imitate process control and network faults.
 *
 *   local-cluster.ts   `LocalCluster`: settings, start, end
 *   local-node.ts      `LocalNode`: start, stop, kill, pause, resume of one node; its data outlives its runs
 *   client-requests.ts faults and pauses for the requests of clients, on every node
 *   slow-disk.ts       syncs that a test can delay
 *   links.ts           links between nodes that can be cut, and Kafka connections over them
 *   switched-rpc.ts    gRPC over them, with names in place of ports
 *
 * Invariants:
 * - A node that is killed runs nothing any more and writes nothing any more, before `kill` resolves: the next run may
 *   use its files. It loses what a killed process loses: nothing that was written.
 * - Data sent over a cut link is delivered when it heals, as with TCP. A cut raises no error.
 * - Ports of CONTROLLER listeners are free ones, chosen by the system when a node listens: no test fails for a port
 *   that somebody took meanwhile. The port for clients stays from run to run.
 *
 * The nodes use real gRPC, because they detect a dead peer by broken and refused connections.
 */

export { clusterView } from './cluster-view.ts'
export { clusterNodeConfig, LocalCluster } from './local-cluster.ts'
