import { brokerConditionKinds } from '../../foundation/base/index.ts'
import {
  counter,
  fromMetrics,
  gauge,
  idleShare,
  listed,
  rate,
  type Sections,
  type Source,
  single,
  summary,
  type Value,
} from './declare.ts'
import type { Reading } from './readings.ts'
import type { Scrape } from './scraper.ts'
import { labelText } from './text-format.ts'

/** Only on nodes that can become the controller. In ZooKeeper mode every broker can. */
function onControllers(source: Source): Source {
  const isEligible = ({ node: { config } }: Scrape) => config.roles.controller || config.zookeeper !== undefined
  return { ...source, rows: (scrape) => (isEligible(scrape) ? source.rows(scrape) : []) }
}

/** Absent until the node has metadata, since a 0 would spoil the average over controllers. */
function ofMetadata(read: (scrape: Scrape) => Value): Source {
  return onControllers(single((scrape) => (scrape.image.index > 0 ? read(scrape) : undefined)))
}

/** Standby controllers report 0, so that a sum is right. */
function ifActive(read: (scrape: Scrape) => Value): Source {
  return onControllers(single((scrape) => scrape.isController && read(scrape)))
}

function brokerCount(isFenced: boolean): Source {
  return ofMetadata(({ image }) => [...image.cluster.brokers()].filter(({ fenced }) => fenced === isFenced).length)
}

const conditions = listed(['condition'], ({ node }) => {
  const held = node.instruments.conditions?.()
  if (held === undefined) return []
  return brokerConditionKinds.map((condition) => ({
    labels: labelText({ condition }),
    value: held.some(({ kind }) => kind === condition),
  }))
})

const meanMs = ({ recent }: Reading) => recent && recent.sum / Math.max(1, recent.count) / 1000
const maxMs = ({ recent }: Reading) => recent && recent.max / 1000

export const clusterMetrics: Sections = {
  Controller: [
    gauge(
      'rookery_controller_known',
      '1 if this node knows an active controller.',
      single(({ node }) => (node.instruments.quorum?.state.leaderId ?? null) !== null),
    ),
    gauge(
      'kafka_controller_kafkacontroller_activecontrollercount',
      '1 on the active controller.',
      onControllers(single(({ isController }) => isController)),
    ),
    gauge(
      'kafka_controller_kafkacontroller_offlinepartitionscount',
      'Partitions without a leader, and 0 on standby controllers.',
      ifActive(({ partitions }) => partitions.cluster.offline),
    ),
    gauge(
      'kafka_controller_kafkacontroller_preferredreplicaimbalancecount',
      'Partitions not led by their preferred replica, and 0 on standby controllers.',
      ifActive(({ partitions }) => partitions.cluster.imbalanced),
    ),
    gauge(
      'kafka_controller_kafkacontroller_activebrokercount',
      'Registered brokers that are not fenced.',
      brokerCount(false),
    ),
    gauge(
      'kafka_controller_kafkacontroller_fencedbrokercount',
      'Registered brokers that are fenced.',
      brokerCount(true),
    ),
    gauge(
      'kafka_controller_kafkacontroller_globaltopiccount',
      'Topics in the cluster.',
      ofMetadata(({ image }) => image.topics.size),
    ),
    gauge(
      'kafka_controller_kafkacontroller_globalpartitioncount',
      'Partitions in the cluster.',
      ofMetadata(({ partitions }) => partitions.cluster.partitions),
    ),
    gauge(
      'kafka_controller_kafkacontroller_lastappliedrecordoffset',
      'Last metadata entry that this node has applied.',
      ofMetadata(({ image }) => image.index),
    ),
    counter(
      'kafka_controller_controllerstats_uncleanleaderelectionspersec_total',
      'Elections by this controller of a replica that may lack acknowledged records.',
      onControllers(fromMetrics('UncleanLeaderElectionsPerSec')),
    ),
    counter(
      'rookery_partition_leader_elections_total',
      'Partition leaders that this controller has elected, by the cause that it logs.',
      onControllers(fromMetrics('LeaderElectionsPerSec', ['cause'])),
    ),
    summary(
      'kafka_controller_controllereventmanager_eventqueuetimems',
      "Time that a request waited for the controller's decision.",
      'EventQueueTimeUs',
    ),
    summary(
      'kafka_controller_controllereventmanager_eventqueueprocessingtimems',
      'Time that a decision took, without its commit.',
      'EventQueueProcessingTimeUs',
    ),
  ],
  Failover: [
    gauge(
      'rookery_broker_condition',
      '1 while the broker has this condition, such as cut-off, stalled-disk or wrong-clock.',
      conditions,
    ),
    counter(
      'rookery_client_notices_total',
      "Times that this broker made its clients refresh their metadata after another broker's failure.",
      fromMetrics('ClientNotices'),
    ),
  ],
  'Metadata quorum': [
    gauge(
      'kafka_server_raft_metrics_current_state_info',
      "1 for this node's state: leader, follower, observer, candidate, prospective or unattached.",
      fromMetrics('current-state', ['current_state'], ({ value }) => value || undefined),
    ),
    gauge(
      'kafka_server_raft_metrics_current_leader',
      "Id of the quorum's leader, or -1.",
      fromMetrics('current-leader'),
    ),
    gauge(
      'kafka_server_raft_metrics_current_vote',
      "Id of the node that got this node's vote in this epoch, or -1.",
      fromMetrics('current-vote'),
    ),
    gauge(
      'kafka_server_raft_metrics_current_epoch',
      'Epoch of the quorum, which grows with each election.',
      fromMetrics('current-epoch'),
    ),
    gauge(
      'kafka_server_raft_metrics_high_watermark',
      'First metadata offset that is not known to be committed.',
      fromMetrics('high-watermark'),
    ),
    gauge(
      'kafka_server_raft_metrics_log_end_offset',
      "Next offset of this node's metadata log.",
      fromMetrics('log-end-offset'),
    ),
    gauge('kafka_server_raft_metrics_number_of_voters', 'Voters of the quorum.', fromMetrics('number-of-voters')),
    gauge(
      'kafka_server_raft_metrics_append_records_rate',
      'Recent entries per second that this node appended as leader.',
      rate('append-records-total'),
    ),
    gauge(
      'kafka_server_raft_metrics_fetch_records_rate',
      'Recent entries per second that this node got from the leader.',
      rate('fetch-records-total'),
    ),
    gauge(
      'kafka_server_raft_metrics_commit_latency_avg',
      "Recent mean milliseconds from the leader's append to the commit.",
      fromMetrics('commit-latency-us', [], meanMs),
    ),
    gauge(
      'kafka_server_raft_metrics_commit_latency_max',
      'Longest recent commit, in milliseconds.',
      fromMetrics('commit-latency-us', [], maxMs),
    ),
    gauge(
      'kafka_server_raft_metrics_election_latency_avg',
      'Recent mean milliseconds until this node knew a leader again.',
      fromMetrics('election-latency-us', [], meanMs),
    ),
    gauge(
      'kafka_server_raft_metrics_election_latency_max',
      'Longest recent time without a known leader, in milliseconds.',
      fromMetrics('election-latency-us', [], maxMs),
    ),
    gauge(
      'kafka_server_raft_metrics_poll_idle_ratio_avg',
      'Recent share of time in which Raft neither wrote nor applied entries.',
      idleShare('raft-busy-ms-total'),
    ),
    counter(
      'kafka_server_raft_channel_metrics_incoming_byte',
      'Bytes of Raft messages received.',
      fromMetrics('raft-received-bytes'),
    ),
    counter(
      'kafka_server_raft_channel_metrics_outgoing_byte',
      'Bytes of Raft messages sent.',
      fromMetrics('raft-sent-bytes'),
    ),
    counter('kafka_server_raft_channel_metrics_request', 'Raft messages sent.', fromMetrics('raft-sent-messages')),
    counter(
      'kafka_server_raft_channel_metrics_response',
      'Raft messages received.',
      fromMetrics('raft-received-messages'),
    ),
    gauge(
      'rookery_quorum_unreached_voters',
      'Voters that this node cannot connect to.',
      fromMetrics('unreached-voters'),
    ),
  ],
  'ZooKeeper mode': [
    gauge(
      'rookery_zookeeper_connected',
      "1 while the broker's session is connected.",
      fromMetrics('ZooKeeperConnected'),
    ),
    counter(
      'kafka_server_sessionexpirelistener_zookeeperexpirespersec_total',
      'Sessions that expired.',
      fromMetrics('ZooKeeperExpiresPerSec'),
    ),
    counter(
      'kafka_server_sessionexpirelistener_zookeeperdisconnectspersec_total',
      'Times that the connection to ZooKeeper was lost.',
      fromMetrics('ZooKeeperDisconnectsPerSec'),
    ),
  ],
}
