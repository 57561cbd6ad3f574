import { DeadLetters } from '../../../../../src/broker/coordinators/share/dead-letters.ts'
import { SharePartition } from '../../../../../src/broker/coordinators/share/share-partition.ts'
import { replacing } from '../../../simulator/cluster/replacing.ts'
import type { PlantedBug } from '../../../simulator/series.ts'
import { lockMs } from './ledger.ts'

export const shareBugs: Readonly<Record<string, PlantedBug>> = {
  'one expired lock ends all others': {
    install: () => replacing(SharePartition, 'expire', (expire, [nowMs, rules]) => expire(nowMs + lockMs, rules)),
    property: /^one holder/,
  },
  'a write stores only the start offset': {
    install: () => replacing(SharePartition, 'beginWrite', (begin) => ({ ...begin(), stateBatches: [] })),
    property: /^(no delivery after the end|delivery counts rise)/,
  },
  'a release ignores the delivery limit': {
    install: () =>
      replacing(SharePartition, 'acknowledge', (acknowledge, [member, acknowledgements, rules, deadlineMs]) =>
        acknowledge(member, acknowledgements, { ...rules, deliveryCountLimit: 100 }, deadlineMs),
      ),
    property: /^delivery limit/,
  },
  'a record is archived although its dead letter failed': {
    install: () =>
      replacing(DeadLetters, 'write', async (write, [topic, source, ranges]) => {
        const written = await write(topic, source, ranges)
        return written.length > 0 ? written : ranges
      }),
    property: /^every record is accepted or a dead letter/,
  },
}
