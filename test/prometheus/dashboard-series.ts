/**
 * The metrics that five public dashboards read, with the labels that their panels and variables filter or group by.
 * docs/reference/dashboards.md names each dashboard's repository and path. Label values are those of the test's cluster.
 *
 * The commits that were read: strimzi-kafka.json 0fc7dae, strimzi-kraft.json 473d16d, kafka-cluster-kraft.json 6eba4b9,
 * kafka-topics-kraft.json 0ff2223, kraft.json c9aa55d.
 */

export const strimzi = 'namespace="dev",strimzi_io_cluster="rookery",kubernetes_pod_name=~"rookery-.+"'
export const broker = 'job="kafka-broker",env="dev",instance!=""'
export const controller = 'job="kafka-controller",env="dev",instance!=""'

const strimziProcess = `${strimzi},strimzi_io_name="rookery-kafka",container="kafka"`
const topic = 'topic="orders"'
const partition = `${topic},partition="0"`

/** One selector for each word of `words`, which replaces the `*` of `pattern`. */
function series(pattern: string, words: string, ...labels: string[]): string[] {
  return words.split(' ').map((word) => `${pattern}{${labels.join(',')}}`.replace('*', word))
}

const strimziSystem = [
  ...series('container_*', 'memory_usage_bytes cpu_usage_seconds_total'),
  ...series('kubelet_*', 'volume_stats_available_bytes'),
  ...series('process_*', 'open_fds', strimziProcess),
  ...series('jvm_*', 'memory_used_bytes threads_current', strimziProcess),
  ...series('jvm_gc_collection_seconds_*', 'sum count', strimziProcess),
]

function confluentSystem(job: string): string[] {
  return [
    ...series('process_*', 'cpu_seconds_total', job),
    ...series('jvm_memory_*', 'used_bytes bytes_max', job, 'area="heap"'),
    ...series('jvm_gc_collection_seconds_*', 'sum', job, 'gc!=""'),
  ]
}

function requestTimes(request: string, stages = 'requestqueue local remote responsequeue responsesend'): string[] {
  return series('kafka_network_requestmetrics_*timems', stages, broker, `request="${request}"`, 'quantile="0.99"')
}

export const dashboardSeries: Readonly<Record<string, readonly string[]>> = {
  'strimzi-kafka.json': [
    ...strimziSystem,
    ...series('kafka_server_replicamanager_*', 'leadercount partitioncount underreplicatedpartitions', strimzi),
    ...series('kafka_controller_kafkacontroller_*count', 'activecontroller offlinepartitions', strimzi),
    ...series('kafka_controller_controllerstats_*persec_total', 'uncleanleaderelections', strimzi),
    ...series('kafka_cluster_partition_*', 'atminisr underminisr replicascount', strimzi, partition),
    ...series('kafka_server_brokertopicmetrics_*persec_total', 'bytesin bytesout messagesin', strimzi, topic),
    ...series('kafka_server_brokertopicmetrics_*producerequestspersec_total', 'total failed', strimzi, topic),
    ...series('kafka_server_brokertopicmetrics_*fetchrequestspersec_total', 'total failed', strimzi, topic),
    ...series('kafka_network_socketserver_*', 'networkprocessoravgidlepercent', strimzi),
    ...series('kafka_server_kafkarequesthandlerpool_*', 'requesthandleravgidlepercent_total', strimzi),
    ...series('kafka_server_kafkaserver_linux_disk_*_bytes', 'read write', strimzi),
    ...series('kafka_server_socket_server_metrics_*', 'connection_count', strimzi, 'listener="PLAINTEXT"'),
    ...series('kafka_log_log_*', 'size', strimzi, partition),
  ],
  'strimzi-kraft.json': [
    ...strimziSystem,
    ...series('kafka_server_raft_metrics_*_records_rate', 'append fetch', strimziProcess),
    ...series('kafka_server_raft_metrics_*', 'commit_latency_avg high_watermark log_end_offset', strimziProcess),
    ...series('kafka_server_raft_metrics_current_*', 'leader vote epoch', strimzi),
    ...series('kafka_server_raft_metrics_current_state_info', 'leader follower', strimzi, 'current_state="*"'),
    ...series('kafka_server_raft_channel_metrics_*', 'incoming_byte outgoing_byte request response', strimzi),
  ],
  'kafka-cluster-kraft.json': [
    ...confluentSystem(broker),
    ...series('kafka_controller_kafkacontroller_*count', 'activecontroller preferredreplicaimbalance', controller),
    ...series('kafka_controller_kafkacontroller_*count', 'offlinepartitions', broker),
    ...series('kafka_controller_controllerstats_*persec', 'uncleanleaderelections', controller),
    ...series('kafka_server_kafkaserver_*', 'brokerstate linux_disk_read_bytes linux_disk_write_bytes', broker),
    ...series('kafka_server_replicamanager_*', 'leadercount partitioncount underreplicatedpartitions', broker),
    ...series('kafka_server_replicamanager_isr*persec', 'shrinks expands', broker),
    ...series('kafka_server_replicamanager_straypartitions*', 'count misclassifiedcount totalsize', broker),
    ...series('kafka_cluster_partition_*', 'underminisr', broker),
    ...series('kafka_server_brokertopicmetrics_*persec', 'bytesin bytesout messagesin', broker, topic),
    ...series('kafka_server_brokertopicmetrics_*messageconversionspersec', 'produce fetch', broker),
    ...series('kafka_network_requestmetrics_requestspersec', 'Produce Fetch FetchConsumer', broker, 'request="*"'),
    ...series('kafka_network_requestmetrics_requestspersec', 'OffsetCommit Metadata', broker, 'request="*"'),
    ...series('kafka_network_requestmetrics_*persec', 'errors', 'error!="NONE"', 'hostname!=""'),
    ...requestTimes('Produce'),
    ...requestTimes('Fetch'),
    ...requestTimes('FetchFollower'),
    ...requestTimes('Metadata', 'requestqueue total'),
    ...series('kafka_network_requestchannel_*queuesize', 'request response', broker),
    ...series('kafka_network_socketserver_*', 'networkprocessoravgidlepercent', broker),
    ...series('kafka_network_acceptor_*', 'acceptorblockedpercent', broker),
    ...series('kafka_server_kafkarequesthandlerpool_*', 'requesthandleravgidlepercent_oneminuterate', broker),
    ...series('kafka_log_log_*', 'size tiersize', broker, topic),
    ...series('kafka_server_fetchsessioncache_*', 'numincrementalfetchsessions', broker),
    ...series('kafka_server_fetchsessioncache_*persec', 'incrementalfetchsessionevictions', broker),
    ...series('kafka_server_replicafetchermanager_*', 'minfetchrate maxlag', broker, 'clientid="Replica"'),
    ...series(
      'kafka_server_socketservermetrics_connection_*',
      'count creation_rate close_rate',
      broker,
      'listener!=""',
    ),
    ...series('kafka_server_socketservermetrics_connections', 'name version', broker, 'client_software_*!=""'),
    ...series('kafka_coordinator_group_groupmetadatamanager_*', 'numgroups', broker),
    ...series('kafka_coordinator_group_groupmetadatamanager_numgroups*', 'stable dead empty', broker),
    ...series('kafka_coordinator_group_groupmetadatamanager_numgroups*rebalance', 'preparing completing', broker),
    ...series('kafka_tier_tasks_archive_tierarchiver_*', 'bytespersec retriespersec totallag', broker),
    ...series('kafka_tier_tasks_tiertasks_*', 'numpartitionsinerror', broker),
  ],
  'kafka-topics-kraft.json': [
    ...series('kafka_server_kafkaserver_*', 'brokerstate', broker),
    ...series('kafka_controller_kafkacontroller_global*count', 'topic partition', controller),
    ...series('kafka_server_brokertopicmetrics_*persec', 'bytesin bytesout messagesin', broker, topic),
    ...series('kafka_server_brokertopicmetrics_total*requestspersec', 'produce fetch', broker, topic),
    ...series('kafka_log_log_*', 'size tiersize logstartoffset logendoffset', broker, partition),
  ],
  'kraft.json': [
    ...confluentSystem(controller),
    ...series('kafka_controller_kafkacontroller_*count', 'activebroker fencedbroker metadataerror', controller),
    ...series('kafka_controller_kafkacontroller_*', 'lastappliedrecordlagms', controller),
    ...series(
      'kafka_controller_controllereventmanager_event*timems',
      'queue queueprocessing',
      controller,
      'quantile!=""',
    ),
    ...series('kafka_server_raft_metrics_*', 'high_watermark current_leader current_epoch', controller),
    ...series('kafka_server_raft_metrics_*', 'election_latency_max commit_latency_avg', controller),
    ...series('kafka_server_raft_metrics_*_records_rate', 'append fetch', controller),
  ],
}
