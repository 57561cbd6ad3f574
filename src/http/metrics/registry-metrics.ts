import { counter, fromMetrics, gauge, type Sections, summary } from './declare.ts'

export const registryMetrics: Sections = {
  'Schema registry': [
    gauge('rookery_schema_registry_subjects', 'Subjects, soft-deleted ones included.', fromMetrics('RegistrySubjects')),
    gauge('rookery_schema_registry_versions', 'Versions, soft-deleted ones included.', fromMetrics('RegistryVersions')),
    gauge('rookery_schema_registry_schemas', 'Schema ids that can be read.', fromMetrics('RegistrySchemas')),
    gauge(
      'rookery_schema_registry_up_to_date',
      "0 while this broker's last attempt to read `_schemas` has failed.",
      fromMetrics('RegistryUpToDate'),
    ),
    counter(
      'rookery_schema_registry_responses_total',
      'Responses by HTTP status.',
      fromMetrics('RegistryResponses', ['status']),
    ),
    summary('rookery_schema_registry_request_duration_seconds', 'Time until a response begins.', 'RegistryRequestUs'),
    counter(
      'rookery_schema_registry_write_conflicts_total',
      'Writes that were decided again, because another broker wrote first.',
      fromMetrics('RegistryWriteConflicts'),
    ),
    counter(
      'rookery_schema_registry_failed_logins_total',
      'Wrong passwords and invalid tokens.',
      fromMetrics('RegistryFailedLogins'),
    ),
    counter(
      'rookery_schema_registry_rejected_batches_total',
      'Produced batches that failed schema validation.',
      fromMetrics('RegistryRejectedBatches'),
    ),
  ],
}
