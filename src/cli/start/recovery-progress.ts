import type { NodeView } from '../../broker/node/index.ts'
import { counted } from '../../foundation/base/index.ts'
import { Progress } from '../terminal/output.ts'

const pollMs = 100

/** Shows on a terminal how far a starting node has recovered its logs. Returns the function that ends this. */
export function showRecovery(node: Pick<NodeView, 'health'>): () => void {
  const progress = new Progress()
  if (!progress.isShown) return () => undefined
  let mostPartitions = 1
  let mostSegments = 1
  const timer = setInterval(async () => {
    const { recovery } = await node.health('ready')
    if (recovery === undefined || recovery.partitionsLeft === 0) return progress.clear()
    const { partitionsLeft, segmentsLeft } = recovery
    mostPartitions = Math.max(mostPartitions, partitionsLeft)
    mostSegments = Math.max(mostSegments, segmentsLeft)
    const segments = segmentsLeft === 0 ? '' : ` and ${counted(segmentsLeft, 'segment')}`
    progress.show(
      () => `Recovering logs: ${counted(partitionsLeft, 'partition')}${segments} to go`,
      1 - (partitionsLeft + segmentsLeft) / (mostPartitions + mostSegments),
    )
  }, pollMs)
  return () => {
    clearInterval(timer)
    progress.clear()
  }
}
