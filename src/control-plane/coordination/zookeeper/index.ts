/**
 * ZooKeeper mode: a `MetadataQuorum` whose metadata is in znodes. It has its own face, so that Raft mode never loads it.
 *
 *   zookeeper-control-plane.ts  the `ControlPlane` that a node opens
 *   zookeeper-quorum.ts      the node's view, across sessions and controllers
 *   ensemble.ts              opens sessions, and checks whose znodes these are
 *   election.ts              one session's broker znode and candidacy
 *   zookeeper-controller.ts  one controller epoch: loads, decides, stores, publishes
 *   crash-probe.ts           tells a dead broker from a silent one, for the log
 *   live-brokers.ts          /brokers/ids as the controller's evidence of life
 *   admin-znodes.ts          requests under /admin
 *   znodes.ts                paths and JSON; znode-loader.ts reads them, znode-operations.ts changes them
 *   znode-sink.ts            stores decisions through fenced-writer.ts
 *   request-limit.ts         finds `jute.maxbuffer`; large-changes.ts refuses requests that would exceed it
 *   metadata-feed.ts         stored changes, from the controller to the brokers
 *   client/                  the ZooKeeper client
 *
 * docs/internals/zookeeper-mode.md has the invariants.
 */
export { ZooKeeperControlPlane } from './zookeeper-control-plane.ts'
