import { isLegalTopicName, type Uuid } from '../../base/index.ts'
import { boolean, custom, int } from './keys.ts'

/** The keys of a schedule topic. Kafka lacks them, so a topic lists them only if it sets them. */
export const scheduleTopicKeys = {
  scheduleTarget: custom<string>(
    'schedule.target',
    {
      default: '',
      role: 'setting',
      doc: 'Makes this a schedule topic: each record is delivered to the named topic when it is due. Write access to this topic also grants write access to the target',
    },
    'a topic name',
    (text) => (text === '' || isLegalTopicName(text) ? text : undefined),
  ),
  schedulePaused: boolean('schedule.paused', {
    default: false,
    role: 'setting',
    doc: 'Stops the deliveries of a schedule topic. It still accepts records',
  }),
  scheduleMaxPending: int('schedule.max.pending', {
    default: 2_000_000,
    min: 1,
    max: 10_000_000,
    role: 'setting',
    doc: 'A partition of a schedule topic with this many pending ids rejects new ones. An id takes about 90 bytes of memory on the leader',
  }),
  scheduleMaxKept: int('schedule.max.kept', {
    default: 2_000_000,
    min: 1,
    max: 10_000_000,
    role: 'setting',
    doc: 'A schedule topic with this many state records rejects new unique and tracked jobs. The jobs that it has accepted can still finish. One takes about 90 bytes of memory on the leader',
  }),
}

/** The transactional id with which the leader of a schedule partition delivers. */
export function scheduleTransactionalId(topicId: Uuid, partition: number): string {
  return `__schedule-${topicId}-${partition}`
}

/** Only brokers may use such an id. */
export function isScheduleTransactionalId(transactionalId: string): boolean {
  return /^__schedule-[\w-]{22}-\d+$/.test(transactionalId)
}

/** The target of a schedule topic; undefined for other topics. `own` holds a topic's own settings. */
export function scheduleTargetOf(own: ReadonlyMap<string, string | null>): string | undefined {
  return own.get(scheduleTopicKeys.scheduleTarget.name)?.trim() || undefined
}

/** Adds the settings that a schedule topic needs, unless they are given. They are stored, so every tool shows them. */
export function withScheduleSettings<Text extends string | null>(
  configs: ReadonlyMap<string, Text>,
  { isNew }: { readonly isNew: boolean },
): ReadonlyMap<string, Text | string> {
  if (scheduleTargetOf(configs) === undefined) return configs
  // Compaction would remove records of an existing topic, so its owner has to ask for it.
  const compaction = isNew ? [['cleanup.policy', 'compact'] as const] : []
  return new Map<string, Text | string>([...compaction, ['message.timestamp.type', 'LogAppendTime'], ...configs])
}
