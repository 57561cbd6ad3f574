import { heapKinds } from '../../foundation/platform/index.ts'
import {
  counter,
  fromMetrics,
  gauge,
  listed,
  onBroker,
  type Sections,
  single,
  summary,
  table,
  worstOf,
} from './declare.ts'
import { labelText } from './text-format.ts'

/** Kafka's BrokerState. */
const brokerStates = { starting: 1, joining: 1, recovering: 2, running: 3, stopping: 7 }

const directory = table(['directory'], ({ directories }) => directories)
const seconds = (key: string) => fromMetrics(key, [], ({ value }) => value / 1e6)
const loopDelay = (share: number) =>
  single((scrape) => worstOf(scrape, 'loop-delay-us', ({ recent }) => recent!.percentile(share) / 1e6))

const omitted = listed(['kind'], ({ partitions, groups }) =>
  Object.entries({
    partitions: partitions.omittedPartitions,
    topics: partitions.omittedTopics,
    offsets: groups.omittedOffsets,
    groups: groups.omittedGroups,
  }).map(([kind, value]) => ({ labels: labelText({ kind }), value })),
)

const budgetUse = listed(['largest', 'client'], ({ node }) => {
  const { heap } = node.instruments
  if (heap === undefined || !node.config.roles.broker) return []
  const client = node.config.values.httpHideNames ? undefined : heap.floodingClient
  const labels = labelText({ largest: heap.budget.largestKind, client: client?.name ?? '' })
  return [{ labels, value: heap.budget.usedRatio }]
})

/** Clients choose their ids, so only a few costly ones get a series. The rank keeps two crowds of one name apart. */
const topClients = listed(['rank', 'user', 'client_id'], ({ node, load }) =>
  (node.config.values.httpHideNames ? [] : (load?.clients ?? []))
    .filter(({ loopShare }, i) => i < 5 && loopShare >= 0.01)
    .map(({ user, clientId, loopShare }, i) => ({
      labels: labelText({ rank: String(i + 1), user, client_id: clientId }),
      value: loopShare,
    })),
)

export const nodeMetrics: Sections = {
  Disks: [
    gauge(
      'rookery_log_directory_free_bytes',
      "Free space on the directory's disk.",
      directory((row) => row.freeBytes),
    ),
    gauge(
      'rookery_log_directory_total_bytes',
      "Size of the directory's disk.",
      directory((row) => row.totalBytes),
    ),
    gauge(
      'rookery_log_directory_full',
      '1 while writes fail or wait because the disk is full.',
      directory((row) => row.isFull),
    ),
    gauge(
      'rookery_log_directory_offline',
      '1 while the directory takes no writes.',
      directory((row) => row.isOffline),
    ),
    gauge(
      'kafka_log_logmanager_offlinelogdirectorycount',
      'Log directories that take no writes.',
      fromMetrics('OfflineLogDirectoryCount'),
    ),
    gauge(
      'kafka_log_logmanager_remaininglogstorecover',
      'Partitions still to be loaded at startup.',
      fromMetrics('remainingLogsToRecover'),
    ),
    gauge(
      'kafka_log_logmanager_remainingsegmentstorecover',
      'Segments left in the partitions that are being recovered.',
      fromMetrics('remainingSegmentsToRecover'),
    ),
    gauge('rookery_log_damaged', 'Logs with known damage that are not repaired yet.', fromMetrics('DamagedLogCount')),
    gauge(
      'rookery_log_strays',
      'Logs and cut records that were set aside, and wait for an operator.',
      fromMetrics('StrayLogCount'),
    ),
    counter('rookery_log_repairs_total', 'Repairs of damaged logs from a sound copy.', fromMetrics('LogRepairs')),
    counter(
      'rookery_log_kept_truncations_total',
      'Truncations that removed committed records and kept them in files.',
      fromMetrics('LogKeptTruncations'),
    ),
    counter('rookery_log_removals_total', 'Removals of records, by cause.', fromMetrics('LogRemovals', ['cause'])),
    gauge(
      'kafka_server_replicamanager_produceridcount',
      'Producers that the partitions remember, counted once for each replica.',
      fromMetrics('ProducerIdCount'),
    ),
    counter(
      'rookery_log_forgotten_producers_total',
      'Idle producers that were forgotten before they expired, because memory was short.',
      fromMetrics('LogForgottenProducers'),
    ),
    counter(
      'rookery_log_disk_bytes_total',
      'Bytes that commits and each kind of background work have read or synced.',
      fromMetrics('LogDiskBytes', ['use']),
    ),
    counter(
      'rookery_log_disk_wait_milliseconds_total',
      'Time that pieces of background work have waited for their turns at a disk, summed over the pieces.',
      fromMetrics('LogDiskWaitMs', ['use']),
    ),
    counter(
      'rookery_log_slow_blocking_reads_total',
      'Reads on the event loop that missed the page cache.',
      fromMetrics('LogSlowBlockingReads'),
    ),
    counter(
      'rookery_log_scrubbed_bytes_total',
      'Bytes that the scrubber has checked.',
      fromMetrics('LogScrubbedBytes'),
    ),
    summary(
      'kafka_log_logflushstats_logflushrateandtimems',
      'Time of a sync of a partition or a journal.',
      'LogFlushRateAndTimeUs',
    ),
    gauge(
      'kafka_log_logcleanermanager_max_dirty_percent',
      'Largest uncompacted share of a log.',
      fromMetrics('max-dirty-percent'),
    ),
    gauge(
      'kafka_log_logcleanermanager_uncleanable_partitions_count',
      'Partitions that are not compacted until the next start, because of an error.',
      fromMetrics('uncleanable-partitions-count'),
    ),
    counter(
      'rookery_log_cleaner_unreadable_batches_total',
      'Times that compaction kept [a batch that it cannot open](storage.md#compressed-batches).',
      fromMetrics('LogCleanerUnreadableBatches'),
    ),
    gauge(
      'rookery_log_journal_state',
      'Log directories in each [state of the journal](storage.md#the-journal).',
      fromMetrics('LogJournalState', ['state']),
    ),
    gauge(
      'rookery_producer_slowdown_ratio',
      'The part of their rate that producers [give up for a follower](storage.md#sharing-a-disk) that catches up.',
      fromMetrics('ProducerSlowdown'),
    ),
    counter('rookery_log_journal_bytes_total', 'Bytes written to journals.', fromMetrics('LogJournalBytes')),
    counter(
      'rookery_log_journal_checkpoints_total',
      'Journal files that were freed for reuse.',
      fromMetrics('LogJournalCheckpoints'),
    ),
    counter(
      'rookery_log_cache_read_bytes_total',
      'Bytes of records read from memory.',
      fromMetrics('LogTailReadBytes'),
    ),
    counter('rookery_log_file_read_bytes_total', 'Bytes of records read from files.', fromMetrics('LogFileReadBytes')),
    counter(
      'kafka_server_kafkaserver_linux_disk_read_bytes',
      'Bytes that the process read from disks, on Linux.',
      fromMetrics('read_bytes'),
    ),
    counter(
      'kafka_server_kafkaserver_linux_disk_write_bytes',
      'Bytes that the process wrote to disks, on Linux.',
      fromMetrics('write_bytes'),
    ),
  ],
  'Memory budget': [
    gauge(
      'rookery_state_bytes',
      'Estimated memory of each [kind of state](../internals/bounds.md#what-accumulates), on all threads.',
      listed(
        ['kind'],
        ({
          node: {
            instruments: { heap },
          },
        }) => heapKinds.map((kind) => ({ labels: labelText({ kind }), value: heap?.budget.bytesOf(kind) })),
      ),
    ),
    gauge(
      'rookery_state_limit_bytes',
      'The state that one thread may hold before floods are refused.',
      onBroker(({ node }) => node.instruments.heap?.budget.limitBytes),
    ),
    gauge(
      'rookery_state_used_ratio',
      'Use of the budget. Floods are refused at 1. The labels name the largest kind, and the client behind a flood if there is one.',
      budgetUse,
    ),
    counter(
      'rookery_state_refusals_total',
      'Requests that were refused because the budget is used up.',
      fromMetrics('StateRefusals', ['kind']),
    ),
  ],
  Process: [
    gauge(
      'kafka_server_kafkaserver_brokerstate',
      '1 is starting, 2 recovering, 3 running and 7 stopping.',
      onBroker(({ node }) => brokerStates[node.instruments.state()]),
    ),
    gauge(
      'rookery_metrics_omitted',
      'Partitions, offsets, topics and groups that have no series because of a limit.',
      omitted,
    ),
    gauge(
      'rookery_data_threads',
      'Event loops that serve connections and partitions, the main thread included.',
      onBroker(({ node }) => node.instruments.dataThreadCount),
    ),
    gauge(
      'rookery_client_loop_ratio',
      'Recent share of an event loop for the five costliest clients, from 1% on.',
      topClients,
    ),
    gauge(
      'rookery_event_loop_throttled_ratio',
      'Recent share of time in which an event loop had work but no processor.',
      single(({ load }) => load && Math.max(...load.loops.map(({ throttledShare }) => throttledShare))),
    ),
    gauge(
      'rookery_data_threads_late',
      'Data threads that did not respond to this scrape in time.',
      onBroker(({ lateThreads }) => lateThreads),
    ),
    counter('process_cpu_seconds_total', 'Processor time of all threads.', seconds('cpu-us')),
    counter('process_cpu_user_seconds_total', 'Processor time outside the kernel.', seconds('cpu-user-us')),
    counter('process_cpu_system_seconds_total', 'Processor time in the kernel.', seconds('cpu-system-us')),
    gauge('process_start_time_seconds', 'Unix time at which the process started.', fromMetrics('start-seconds')),
    gauge('process_resident_memory_bytes', 'Resident memory.', fromMetrics('resident-bytes')),
    gauge('process_open_fds', 'Open files and sockets, on Linux.', fromMetrics('open-fds')),
    gauge('process_max_fds', 'Limit of open files and sockets.', fromMetrics('max-fds')),
    gauge('process_threads', 'Threads of the process, on Linux.', fromMetrics('Threads')),
    gauge('nodejs_heap_size_used_bytes', 'Heap in use by the main thread.', fromMetrics('heap-used-bytes')),
    gauge('nodejs_heap_size_total_bytes', 'Heap allocated by the main thread.', fromMetrics('heap-total-bytes')),
    gauge('nodejs_heap_size_limit_bytes', 'Heap size at which the process would end.', fromMetrics('heap-limit-bytes')),
    gauge('nodejs_external_memory_bytes', "Buffers outside the main thread's heap.", fromMetrics('external-bytes')),
    summary(
      'nodejs_gc_duration_seconds',
      'Pauses of the main thread for garbage collection, from the first scrape on.',
      'gc-us',
      ['kind'],
    ),
    gauge(
      'nodejs_eventloop_lag_p50_seconds',
      'Recent median delay of a timer that runs every 50 ms from the first scrape on.',
      loopDelay(0.5),
    ),
    gauge('nodejs_eventloop_lag_p90_seconds', "Recent 90th percentile of the event loop's delay.", loopDelay(0.9)),
    gauge('nodejs_eventloop_lag_p99_seconds', "Recent 99th percentile of the event loop's delay.", loopDelay(0.99)),
    gauge('nodejs_eventloop_lag_max_seconds', 'Longest recent delay of the event loop.', loopDelay(1)),
  ],
}
