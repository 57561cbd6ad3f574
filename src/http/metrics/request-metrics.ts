import { counter, fromMetrics, gauge, rate, type Sections, single, summary, worstOf } from './declare.ts'

const byListener = ['listener', 'networkProcessor']

/** A thread that does not respond is not idle, whatever its last values say. */
const idleShare = single((scrape) => {
  const busyMsPerSecond = worstOf(scrape, 'loop-busy-ms', ({ perSecond }) => perSecond)
  return scrape.lateThreads > 0 ? 0 : Math.max(0, 1 - busyMsPerSecond / 1000)
})

export const requestMetrics: Sections = {
  Requests: [
    counter(
      'kafka_network_requestmetrics_requestspersec_total',
      'Requests received.',
      fromMetrics('RequestsPerSec', ['request', 'version']),
    ),
    counter(
      'kafka_network_requestmetrics_errorspersec_total',
      'Error codes in responses, NONE included.',
      fromMetrics('ErrorsPerSec', ['request', 'error']),
    ),
    summary(
      'kafka_network_requestmetrics_totaltimems',
      'Time from reading a request to having written its response.',
      'TotalTimeUs',
      ['request'],
    ),
    summary(
      'kafka_network_requestmetrics_requestqueuetimems',
      'Time from reading a request to starting its handler.',
      'RequestQueueTimeUs',
      ['request'],
    ),
    summary(
      'kafka_network_requestmetrics_localtimems',
      'Time in the handler until it responds or first waits.',
      'LocalTimeUs',
      ['request'],
    ),
    summary(
      'kafka_network_requestmetrics_remotetimems',
      "Time of the handler's waits for the disk, replicas, new records or the controller.",
      'RemoteTimeUs',
      ['request'],
    ),
    summary(
      'kafka_network_requestmetrics_responsequeuetimems',
      'Time that a finished response waited for its turn.',
      'ResponseQueueTimeUs',
      ['request'],
    ),
    summary(
      'kafka_network_requestmetrics_responsesendtimems',
      'Time that the socket took to write a response.',
      'ResponseSendTimeUs',
      ['request'],
    ),
    gauge(
      'kafka_network_requestchannel_requestqueuesize',
      'Connections whose next request has been read and waits to start.',
      fromMetrics('RequestQueueSize'),
    ),
    gauge(
      'kafka_network_requestchannel_responsequeuesize',
      'Finished responses that are not written yet.',
      fromMetrics('ResponseQueueSize'),
    ),
    gauge(
      'kafka_server_delayedoperationpurgatory_purgatorysize',
      'Produce and Fetch requests that have started and wait.',
      fromMetrics('PurgatorySize', ['delayedOperation']),
    ),
    gauge(
      'rookery_queued_bytes',
      'Memory held by requests and by responses, each limited by queued.max.request.bytes.',
      fromMetrics('MemoryPoolUsed', ['pool']),
    ),
    gauge(
      'kafka_network_socketserver_networkprocessoravgidlepercent',
      'Recent idle share of the busiest event loop, from 0 to 1.',
      idleShare,
    ),
    gauge(
      'kafka_server_kafkarequesthandlerpool_requesthandleravgidlepercent_total',
      'Recent idle share of the busiest event loop, which also runs the handlers.',
      idleShare,
    ),
    gauge(
      'kafka_server_fetchsessioncache_numincrementalfetchsessions',
      'Fetch sessions.',
      fromMetrics('NumIncrementalFetchSessions'),
    ),
    gauge(
      'kafka_server_fetchsessioncache_numincrementalfetchpartitionscached',
      'Partitions in all fetch sessions.',
      fromMetrics('NumIncrementalFetchPartitionsCached'),
    ),
    counter(
      'kafka_server_fetchsessioncache_incrementalfetchsessionevictionspersec_total',
      'Fetch sessions evicted to admit new ones.',
      fromMetrics('IncrementalFetchSessionEvictionsPerSec'),
    ),
  ],
  Connections: [
    gauge(
      'kafka_server_socket_server_metrics_connection_count',
      'Open connections.',
      fromMetrics('connection-count', byListener),
    ),
    gauge(
      'kafka_server_socket_server_metrics_connections',
      'Open connections by client software name; names beyond the first 100 of a data thread count as other.',
      fromMetrics('connections', ['listener', 'clientSoftwareName', 'clientSoftwareVersion']),
    ),
    gauge(
      'kafka_server_socket_server_metrics_connection_creation_rate',
      'Recent new connections per second.',
      rate('connection-creation-total', byListener),
    ),
    gauge(
      'kafka_server_socket_server_metrics_connection_close_rate',
      'Recent closed connections per second.',
      rate('connection-close-total', byListener),
    ),
    counter(
      'kafka_server_socket_server_metrics_connection_creation_total',
      'Connections accepted.',
      fromMetrics('connection-creation-total', byListener),
    ),
    counter(
      'kafka_server_socket_server_metrics_incoming_byte_total',
      'Bytes of requests read.',
      fromMetrics('incoming-byte-total', byListener),
    ),
    counter(
      'kafka_server_socket_server_metrics_outgoing_byte_total',
      'Bytes of responses written.',
      fromMetrics('outgoing-byte-total', byListener),
    ),
    counter(
      'rookery_connections_limited_total',
      'Connections refused by a connection limit.',
      fromMetrics('connection-limit-refused-total'),
    ),
    counter(
      'rookery_connections_refused_total',
      'Connections closed for a bad request, handshake or login.',
      fromMetrics('connection-refused-total'),
    ),
  ],
  Security: [
    counter(
      'kafka_server_socket_server_metrics_successful_authentication_total',
      'SASL logins that succeeded.',
      fromMetrics('SuccessfulAuthentications', ['listener']),
    ),
    counter(
      'kafka_server_socket_server_metrics_failed_authentication_total',
      'SASL logins that failed.',
      fromMetrics('FailedAuthentications', ['listener']),
    ),
    counter(
      'rookery_tls_handshake_failures_total',
      'TLS handshakes that failed.',
      fromMetrics('failed-handshake-total', ['listener']),
    ),
    gauge(
      'rookery_certificate_expiry_timestamp_seconds',
      "Unix time at which the listener's certificate or one of its issuers expires.",
      fromMetrics('certificate-expiry-seconds', ['listener']),
    ),
    counter(
      'rookery_authorization_denied_total',
      'Operations that the authorizer denied.',
      fromMetrics('authorization-denied-total'),
    ),
    counter(
      'rookery_quota_throttle_seconds_total',
      'Pauses that quotas imposed on clients.',
      fromMetrics('throttle-time-total', ['type'], ({ value }) => value / 1000),
    ),
  ],
}
