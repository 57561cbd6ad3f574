/** Faults with failing or slow disks that the swarm must find without an aimed script. `../../without-fix.ts` applies the edits. */
import type { SwarmFix } from '../stale/fixes.ts'

export const directoryFixes: Readonly<Record<string, SwarmFix>> = {
  'stale-log-start': {
    edits: [{ file: 'src/storage/log/directory/log-directory.ts', text: 'await this.#saveState()', without: '' }],
    property: /log-start-offset-checkpoint has \S+, which is gone/,
    needs: ['directory-full'],
    seed: 94,
  },
  'removed-folder': {
    edits: [{ file: 'src/storage/log/directory/loader.ts', text: 'await this.#failIfShorter(name, log)', without: '' }],
    property: /(candidates|leaders) have all that is committed/,
    needs: ['removed-folder'],
    seed: 11,
  },
  'oldest-segment': {
    edits: [
      {
        file: 'src/storage/log/integrity/removed-segments.ts',
        text: 'return !isStartingOver &&',
        without: 'return false &&',
      },
    ],
    property: /records go only by a rule/,
    needs: ['removed-segment'],
    seed: 106,
  },
  'middle-segment': {
    edits: [{ file: 'src/storage/log/integrity/removed-segments.ts', text: '(mayLackSegments ?', without: '(false ?' }],
    property: /replicas are equal/,
    needs: ['removed-segment'],
    seed: 13,
  },
  'slow-voter': {
    edits: [
      { file: 'src/control-plane/raft/core/raft.ts', text: 'this.#lateVotes = new Map(this.#votes)', without: '' },
      { file: 'src/control-plane/raft/core/raft.ts', text: 'this.#campaignsWithoutResponse++', without: ';' },
      { file: 'src/control-plane/raft/slow-write.ts', text: 'const isVote = messages', without: 'const isVote = []' },
      { file: 'src/control-plane/raft/slow-write.ts', text: 'isOverdue && core.hasVote', without: 'false' },
    ],
    property: /a majority with slow disks commits/,
    needs: ['slow-voters'],
    seed: 50,
  },
  'index-evicted-in-roll': {
    edits: [
      {
        file: 'src/storage/log/segments/segment-store.ts',
        text: '[...this.#rolled]',
        without: 'this.#rolled.splice(0)',
      },
      { file: 'src/storage/log/segments/segment-store.ts', text: 'this.#rolled.shift()', without: '' },
    ],
    property: /no bug stops a log: .* has its indexes in memory/,
    needs: ['tiny-limits'],
    seed: 5,
  },
}
