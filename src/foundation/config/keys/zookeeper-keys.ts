import { enumOf, int, string } from './keys.ts'

/** The broker keys of ZooKeeper mode. */
export const zookeeperKeys = {
  coordination: enumOf('coordination', {
    default: 'raft',
    oneOf: ['raft', 'zookeeper'],
    doc: 'The metadata store, which also elects the controller: the built-in Raft quorum, or a ZooKeeper ensemble for comparison. Only Rookery has this key',
  }),
  zookeeperConnect: string('zookeeper.connect', {
    default: null,
    doc: 'The servers of the ensemble, as host:port,host:port with an optional /path at the end; ignored without coordination=zookeeper',
  }),
  zookeeperSessionTimeoutMs: int('zookeeper.session.timeout.ms', {
    default: 6000,
    min: 1,
    doc: 'With coordination=zookeeper, a broker is fenced after this long without contact with ZooKeeper. Kafka 3.9 uses 18000',
  }),
}
