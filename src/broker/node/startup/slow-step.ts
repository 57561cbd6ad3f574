import type { Timer } from '../../../foundation/platform/index.ts'
import type { LogFields } from '../../../foundation/telemetry/index.ts'
import type { NodeOptions } from '../running-node.ts'

const firstDelayMs = 3_000
const intervalMs = 10_000

/** Logs the progress of a slow step of the start every few seconds, until it is stopped. */
export function reportRepeatedly(
  { platform, logger }: Pick<NodeOptions, 'platform' | 'logger'>,
  message: string,
  progress: () => Promise<LogFields>,
): { stop(): void } {
  let isOver = false
  const report = async (): Promise<void> => {
    const fields = await progress()
    if (!isOver) logger.info(fields, message)
  }
  const schedule = (delayMs: number): Timer =>
    platform.timers.set(delayMs, () => {
      report().catch(() => undefined) // its error is told elsewhere
      timer = schedule(intervalMs)
    })
  let timer = schedule(firstDelayMs)
  return {
    stop: () => {
      isOver = true
      timer.cancel()
    },
  }
}
