import { counter, fromMetrics, gauge, listed, type Sections } from './declare.ts'

export const queueMetrics: Sections = {
  Queues: [
    gauge(
      'rookery_sharegroup_lag',
      "Unfinished records, from the group's coordinator. Left out if a partition's state cannot be read.",
      listed(['sharegroup', 'topic'], ({ queues }) => queues.lags),
    ),
    gauge(
      'rookery_sharegroup_records_in_flight',
      'Records that members have acquired in the partitions that this broker leads.',
      listed(['sharegroup', 'topic'], ({ queues }) => queues.inFlight),
    ),
    gauge(
      'rookery_sharegroup_members',
      'Members of the share group.',
      listed(['sharegroup'], ({ groups }) => groups.shareGroups),
    ),
    counter(
      'rookery_sharegroup_jobs_done_total',
      'Jobs that have succeeded.',
      listed(['sharegroup', 'topic'], ({ queues }) => queues.done),
    ),
    counter(
      'rookery_sharegroup_jobs_failed_total',
      'Jobs that have failed for good, with or without a dead letter.',
      listed(['sharegroup', 'topic'], ({ queues }) => queues.failed),
    ),
    counter(
      'rookery_sharegroup_jobs_cancelled_total',
      'Waiting jobs that were cancelled, and occurrences that a later one replaced.',
      listed(['sharegroup', 'topic'], ({ queues }) => queues.cancelled),
    ),
    counter(
      'rookery_sharegroup_jobs_skipped_total',
      'Unfinished records that retention or DeleteRecords removed. Counted when the group next reads.',
      listed(['sharegroup', 'topic'], ({ queues }) => queues.skipped),
    ),
    counter(
      'kafka_server_sharegroupmetrics_recordacknowledgementspersec_total',
      'Records that members acknowledged with Accept, Release, Reject or Renew.',
      fromMetrics('RecordAcknowledgementsPerSec', ['ackType']),
    ),
    counter(
      'kafka_server_sharepartitionmetrics_acquisitionlocktimeoutpersec_total',
      'Records whose lock expired.',
      fromMetrics('AcquisitionLockTimeoutPerSec'),
    ),
    counter(
      'kafka_server_sharegroupmetrics_deadletterqueuerecordcount_total',
      'Dead letters that the broker has written.',
      fromMetrics('DeadLetterQueueRecordCount'),
    ),
    gauge(
      'kafka_server_sharesessioncache_sharesessionscount',
      'Open share sessions.',
      fromMetrics('ShareSessionsCount'),
    ),
  ],
}
