import { counter, fromMetrics, gauge, type Sections } from './declare.ts'

const prefix = 'kafka_server_brokertopicmetrics'
const byTopic = (key: string) => fromMetrics(key, ['topic'])

/** Only tiered topics, and brokers with a store, have these series. */
export const tieringMetrics: Sections = {
  'Tiered storage': [
    counter(`${prefix}_remotecopybytespersec_total`, 'Bytes uploaded.', byTopic('RemoteCopyBytesPerSec')),
    counter(`${prefix}_remotecopyrequestspersec_total`, 'Uploads.', byTopic('RemoteCopyRequestsPerSec')),
    counter(`${prefix}_remotecopyerrorspersec_total`, 'Uploads that failed.', byTopic('RemoteCopyErrorsPerSec')),
    counter(`${prefix}_remotefetchbytespersec_total`, 'Bytes downloaded.', byTopic('RemoteFetchBytesPerSec')),
    counter(`${prefix}_remotefetchrequestspersec_total`, 'Downloads.', byTopic('RemoteFetchRequestsPerSec')),
    counter(`${prefix}_remotefetcherrorspersec_total`, 'Downloads that failed.', byTopic('RemoteFetchErrorsPerSec')),
    counter(
      `${prefix}_remotedeleterequestspersec_total`,
      'Deletions of objects.',
      byTopic('RemoteDeleteRequestsPerSec'),
    ),
    counter(`${prefix}_remotedeleteerrorspersec_total`, 'Deletions that failed.', byTopic('RemoteDeleteErrorsPerSec')),
    gauge(`${prefix}_remotelogsizebytes`, 'Bytes of led partitions in the store.', byTopic('RemoteLogSizeBytes')),
    gauge(
      `${prefix}_remotecopylagbytes`,
      'Bytes of led partitions that are not uploaded yet.',
      byTopic('RemoteCopyLagBytes'),
    ),
    gauge(
      'rookery_remote_copy_overdue_seconds',
      'How long the oldest due upload has waited.',
      fromMetrics('RemoteCopyOverdueMs', ['topic'], ({ value }) => value / 1000),
    ),
    gauge(
      'rookery_remote_delete_overdue_seconds',
      'How long the oldest expired object has waited for its deletion.',
      fromMetrics('RemoteDeleteOverdueMs', ['topic'], ({ value }) => value / 1000),
    ),
    gauge(
      'rookery_remote_topic_delete_overdue_seconds',
      'The same for the objects of topics that are deleted, or no longer tiered.',
      fromMetrics('RemoteTopicDeleteOverdueMs', [], ({ value }) => value / 1000),
    ),
  ],
}
