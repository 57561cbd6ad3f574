/** Faults after a disk error that the swarm must find without an aimed script. `../../without-fix.ts` applies the edits. */
import type { SwarmFix } from '../stale/fixes.ts'

export const directoryFixes: Readonly<Record<string, SwarmFix>> = {
  'stale-log-start': {
    edits: [{ file: 'src/storage/log/directory/log-directory.ts', text: 'await this.#saveState()', without: '' }],
    property: /log-start-offset-checkpoint has \S+, which is gone/,
    needs: ['directory-full'],
    seed: 94,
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
