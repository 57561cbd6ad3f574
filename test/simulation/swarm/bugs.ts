/** Faults that release 0.4 had. Each takes a fix out of today's sources. The swarm must find it without an aimed fault. */
import { NodeClock } from '../../../src/node/node-clock.ts'
import { BatchView } from '../../../src/protocol/index.ts'
import { StoreMarker } from '../../../src/tiered/store-marker.ts'
import { registering } from '../bad-disks/bugs.ts'
import { together } from '../cluster/push-bugs.ts'
import { replacing } from '../cluster/replacing.ts'
import type { PlantedBug } from '../series.ts'
import type { Name } from './draw.ts'

interface SwarmBug extends PlantedBug {
  /** A seed that draws less cannot show the bug, so the search skips it. */
  readonly needs: readonly Name[]
  /** It showed the bug when this was written. The search starts there, because any change of the sources changes a seed. */
  readonly seed: number
}

export const swarmBugs: Readonly<Record<string, SwarmBug>> = {
  'a node believes its own clock': {
    property: 'records go only by a rule',
    needs: ['wrong-clock'],
    seed: 4,
    install: () =>
      together(
        replacing(NodeClock, 'compare', { call: () => undefined }),
        replacing(NodeClock, 'trusted', { call: (_trusted, _args, clock) => clock.now() }),
      ),
  },

  'a store has no identity': {
    property: 'a segment goes only for the store',
    needs: ['store-wrong'],
    seed: 30,
    install: () => replacing(StoreMarker, 'check', { call: async () => {} }),
  },

  'a snapshot of an earlier run counts as intact': {
    property: /^(candidates|leaders) have all that is committed/,
    needs: ['rollback'],
    seed: 60,
    install: () => registering({ earlierRuns: undefined }),
  },

  'a read checks no batch': {
    property: 'what is read is whole',
    needs: ['file-bit'],
    seed: 182,
    install: () =>
      replacing(BatchView, 'computeCrc', {
        call: (computeCrc, _args, view) => {
          const crc = computeCrc()
          return crc !== view.crc && new Error().stack!.includes('selectBatches') ? view.crc : crc
        },
      }),
  },
}
