/** Faults of stale knowledge that the swarm must find without an aimed script. `../../without-fix.ts` applies the edits. */
import type { Name } from '../draw.ts'

export interface SwarmFix {
  /** Each replaces `text` in its file. Together they take the fix out. */
  readonly edits: readonly { readonly file: string; readonly text: string; readonly without: string }[]
  /** In the message of the violation. */
  readonly property: RegExp
  /** The search skips the seeds that do not draw these by themselves. */
  readonly needs: readonly Name[]
  /** It showed the fault when this was written, so it is tried first. Any change of the sources may change a seed. */
  readonly seed: number
}

/** The coordinators of one topic answer without a proof of leadership. */
const unproven = (topic: string) => ({
  file: 'src/broker/coordinators/runtime/runtime.ts',
  text: 'waiter.hasWritten ? result :',
  without: `waiter.hasWritten || shard.partition.topic === '${topic}' ? result :`,
})

export const staleFixes: Readonly<Record<string, SwarmFix>> = {
  'replaced-transaction-coordinator': {
    edits: [unproven('__transaction_state')],
    property: /lost transaction/,
    needs: ['roaming', 'long-cut'],
    seed: 29,
  },
  'replaced-group-coordinator': {
    edits: [unproven('__consumer_offsets')],
    property: /committed offsets stay|each input has one output/,
    needs: ['roaming', 'long-cut'],
    seed: 48,
  },
  'replaced-controller': {
    edits: [
      {
        file: 'src/control-plane/controller/active-controller.ts',
        text: 'const needsProof =',
        without: 'const needsProof = false &&',
      },
    ],
    property: /a confirmed change holds/,
    needs: ['admins', 'long-pause'],
    seed: 200,
  },
  'settings-of-an-opening-log': {
    edits: [
      {
        file: 'src/broker/replication/replica-manager.ts',
        text: 'get config() {',
        without: 'config: hosted.config, get unused() {',
      },
    ],
    property: /a log's settings equal the metadata|a record stays for its retention: .* of tenant/,
    needs: ['recreated-topics'],
    seed: 58,
  },
  'first-offset-of-a-queue': {
    edits: [
      { file: 'src/broker/node/services/share-service.ts', text: 'await coordination.catchUp()', without: 'true' },
    ],
    property: /a new client does all its work: new-worker.* lacks \d@0/,
    needs: ['newcomers', 'late-metadata'],
    seed: 10,
  },
  'append-during-retention': {
    edits: [
      {
        file: 'src/storage/log/cleaning/retention.ts',
        text: 'log.logEndOffset > logEndOffset',
        without: 'log.logEndOffset > steps.stableOffset()',
      },
      {
        file: 'src/storage/log/cleaning/retention.ts',
        text: 'segments[count]?.baseOffset ?? logEndOffset',
        without: 'log.segments[count].baseOffset',
      },
    ],
    property: /a record stays for its retention: .* of sparse/,
    needs: ['sparse-records', 'slow-calls'],
    seed: 193,
  },
  'late-write': {
    edits: [
      {
        file: 'src/storage/log/segments/segment.ts',
        text: 'return (await this.#files.platform.files.stat(this.log.path))?.modifiedMs ?? this.createdMs',
        without: 'return 0',
      },
    ],
    property: /a record stays for its retention: .* of imported/,
    needs: ['old-records'],
    seed: 102,
  },
  'start-of-a-group': {
    edits: [
      {
        file: 'src/broker/coordinators/group/records.ts',
        text: 'emptyPartitions.length > 0 &&',
        without: 'false &&',
      },
    ],
    property: /a group reads a partition that was empty at its start/,
    needs: ['latest-groups'],
    seed: 48,
  },
  'offset-of-a-deleted-topic': {
    edits: [{ file: 'src/broker/node/services/coordinators.ts', text: 'fateOf:', without: 'unused:' }],
    property: /offsets go with their topic/,
    needs: ['recreated-topics'],
    seed: 31,
  },
  'client-at-a-cut-off-node': {
    edits: [
      {
        file: 'src/client/engine/cluster-view.ts',
        text: '  distrustSourceOf(',
        without: '  distrustSourceOf() {}\n  unusedDistrust(',
      },
      {
        file: 'src/client/engine/cluster-view.ts',
        text: '  crossCheck(',
        without: '  crossCheck() {}\n  unusedCheck(',
      },
    ],
    property: /a client that reaches a majority goes on: new-consumer/,
    needs: ['newcomers', 'long-cut'],
    seed: 31,
  },
}
