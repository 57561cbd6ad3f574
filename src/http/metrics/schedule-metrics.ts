import { counter, fromMetrics, gauge, type Sections } from './declare.ts'

const labels = ['topic', 'partition']

/** Only the leader of a partition has its series. */
export const scheduleMetrics: Sections = {
  'Schedule topics': [
    gauge(
      'rookery_schedule_pending_records',
      'Records that wait for their delivery.',
      fromMetrics('schedule-pending', labels),
    ),
    counter(
      'rookery_schedule_delivered_records_total',
      'Records delivered in this leader epoch.',
      fromMetrics('schedule-delivered', labels),
    ),
    counter(
      'rookery_schedule_dropped_duplicates_total',
      'Unique jobs that were dropped in this leader epoch, because their id was held.',
      fromMetrics('schedule-dropped', labels),
    ),
    gauge(
      'rookery_schedule_kept_records',
      'State records, such as the holds of unique jobs and the states of tracked ones. schedule.max.kept limits them.',
      fromMetrics('schedule-kept', labels),
    ),
    gauge(
      'rookery_schedule_used_ratio',
      'The share of schedule.max.kept or of schedule.max.pending that is used, whichever is higher. At 1, new jobs are rejected.',
      fromMetrics('schedule-used-ratio', labels),
    ),
    gauge(
      'rookery_schedule_lateness_seconds',
      'How long the oldest due record has waited. Undeliverable records do not count.',
      fromMetrics('schedule-lateness-ms', labels, ({ value }) => value / 1000),
    ),
    gauge(
      'rookery_schedule_undeliverable_records',
      'Pending records that have no valid time, or that the target refuses.',
      fromMetrics('schedule-undeliverable', labels),
    ),
    gauge(
      'rookery_schedule_blocked',
      '1 while no record can be delivered, for example because the target is missing.',
      fromMetrics('schedule-blocked', labels),
    ),
    gauge('rookery_schedule_paused', '1 while schedule.paused is true.', fromMetrics('schedule-paused', labels)),
  ],
}
