/**
 * The operator of the swarm, who makes mistakes. Unless a command named those records, each acknowledged record must
 * still be in some file afterwards, and undoing the slip by the manual must bring it back.
 *
 * The faults `slip-*` are wrong settings, swapped volumes, lost or restored metadata, and commands in the middle of a move. One
 * that hits all nodes is the last act of its seed.
 */
import type { OwnFault } from '../../cluster/nemesis.ts'
import type { LastAct } from '../../cluster/run.ts'
import { growingTopic } from './growing-topic.ts'
import { loseMajority } from './lost-majority.ts'
import { minimumInOneFile } from './minimum-in-file.ts'
import { slipInMove } from './moves.ts'
import { slipOnOneNode } from './settings.ts'
import { slipWithVoters } from './voters.ts'
import type { WayBack } from './way-back.ts'
import { lostMetadata, slipOnAllNodes, wrongSettings } from './whole-cluster.ts'

export function operatorSlips(
  openStore: WayBack['openStore'],
  rescues: boolean,
): { faults: Record<string, OwnFault>; lastAct: LastAct } {
  let last = rescues ? loseMajority : undefined
  const atTheEnd = (act: LastAct) => async () => {
    last = act
  }
  return {
    faults: {
      'slip-one-node': slipOnOneNode,
      'slip-move': slipInMove,
      'slip-voters': slipWithVoters,
      'growing-topic': growingTopic,
      'minimum-in-file': minimumInOneFile,
      'slip-all-nodes': atTheEnd((stage) => slipOnAllNodes(stage, wrongSettings, openStore)),
      'slip-metadata': atTheEnd((stage) => slipOnAllNodes(stage, lostMetadata, openStore)),
    },
    lastAct: async (stage) => await last?.(stage),
  }
}
