import { boolean, int, list, string } from './keys.ts'

/** The broker keys that say how a node finds, joins and forms its quorum. */
export const quorumKeys = {
  controllerQuorumVoters: list('controller.quorum.voters', {
    default: [],
    doc: 'The voters of the metadata quorum as id@host:port, identical on every node. If not set, controller.quorum.bootstrap.servers applies; a node with neither runs alone',
  }),
  controllerQuorumBootstrapServers: list('controller.quorum.bootstrap.servers', {
    default: [],
    doc: 'Controller addresses as host:port, for a quorum whose voters can be added and removed. If all listed controllers start with empty directories, they form a new cluster',
  }),
  controllerQuorumElectionTimeoutMs: int('controller.quorum.election.timeout.ms', {
    default: 1000,
    min: 1,
    doc: 'How long a candidate waits for votes before it starts a new election, plus a random time of up to the same length',
  }),
  controllerQuorumFetchTimeoutMs: int('controller.quorum.fetch.timeout.ms', {
    default: 1000,
    kafkaDefault: 2000,
    min: 1,
    doc: 'A voter starts an election after this long without contact with the leader, plus a random time of up to the same length. A leader steps down after this long without contact with a majority',
  }),
  controllerQuorumAutoJoinEnable: boolean('controller.quorum.auto.join.enable', {
    default: false,
    doc: 'A controller that is not a voter adds itself to the quorum, replacing any voter with its node id and another directory id. Requires controller.quorum.bootstrap.servers',
  }),
  nodeGeneration: int('node.generation', {
    default: 0,
    min: 0,
    max: 32_767,
    doc: 'Counts the replacements of the machine that has this node.id; rookery init --replace raises it. The cluster refuses a broker with a lower number and other directories than the registered one',
  }),
  nodeMarkFile: string('node.mark.file', {
    default: null,
    doc: 'A file outside the data directories, which the node writes once it has run. With that file, a node whose directories are empty joins its cluster, but forms no new one',
  }),
}
