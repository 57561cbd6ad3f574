/** Each takes out a fix. Random seeds must then find the loss. */

import { RecordCopier } from '../../../../src/operations/backup/record-copier.ts'
import { Holes } from '../../../../src/operations/copy/holes.ts'
import { Ledger } from '../../../../src/operations/mirror/ledger.ts'
import { isThere } from '../../simulator/checkers/copy-judge.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import type { PlantedBug } from '../../simulator/series.ts'

/** The message has the seed's story, which names its tool. */
const lossIn = (partition: string, tool: string) => new RegExp(`^${isThere}: (${partition})-\\d [^]* ${tool} with `)
const compacted = 'table|balances|reminders'
const ignoreHoles = () => replacing(Holes, 'add', () => undefined)

/** Each end of a mirror gets a ninth of the seeds, so its bugs may need more than the usual 300. */
export const disasterBugs: Readonly<Record<string, PlantedBug & { readonly seedCount?: number }>> = {
  'a backup stops at the first ends of compacted partitions': {
    install: ignoreHoles,
    property: lossIn(compacted, 'backUpAndRestore'),
  },
  'mirror copy stops at the first ends of compacted partitions': {
    install: ignoreHoles,
    property: lossIn(compacted, 'copy'),
    seedCount: 1500,
  },
  'a mirror does not note that compaction is ahead of it': {
    install: () => replacing(Ledger, 'setLacksKeys', () => false),
    property: lossIn(compacted, 'forcePromote'),
    seedCount: 1500,
  },
  'a backup takes an emptied partition for its new state': {
    install: () =>
      replacing(RecordCopier, 'copy', (copy, [topics, base, timeMs, options]) =>
        copy(topics, base, timeMs, { ...options, acceptsLoss: true }),
      ),
    property: lossIn('plain', 'backUpAndRestore'),
  },
}
