import type { TopicPartition } from '../../foundation/base/index.ts'
import type { Stop } from '../copy/index.ts'

/** The way out for a partition that has stopped. */
export function adviceFor({ topic }: TopicPartition, { cause }: Stop): string {
  const anew = `delete topic ${topic} in the target, and it is copied anew. That loses the records that only the target has`
  if (cause === 'overtaken') return `Start the mirror with --skip-deleted to go on without them, or ${anew}`
  if (cause === 'old-format') return 'Use `mirror copy --since`, or wait until retention has removed that batch'
  return cause === 'refused' ? 'Remove the cause, and start the mirror again' : `To start over, ${anew}`
}
