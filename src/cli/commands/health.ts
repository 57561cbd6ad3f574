import { setTimeout as sleep } from 'node:timers/promises'
import { askHealth, type HealthQuestion } from '../connection/health-request.ts'
import { exitCodes } from '../exit.ts'
import { note, type OutputOptions, show } from '../terminal/output.ts'

export interface HealthOptions extends OutputOptions, HealthQuestion {
  /** Seconds to keep asking. */
  readonly wait?: number
}

const retryMs = 250

/** Asks a node's HTTP listener. Exits with 1 if the check fails or the node does not answer. */
export async function health(options: HealthOptions): Promise<void> {
  const deadlineMs = performance.now() + (options.wait ?? 0) * 1000
  let answer = await askHealth(options)
  let lastProblems = ''
  while (!answer.ok && performance.now() < deadlineMs) {
    const problems = answer.problems.join('; ')
    if (problems !== lastProblems) note(`Waiting: ${problems}`)
    lastProblems = problems
    await sleep(retryMs)
    answer = await askHealth(options)
  }
  if (!answer.ok) process.exitCode = exitCodes.fault
  await show(options, answer, () => `${answer.ok ? 'ok' : answer.problems.join('\n')}\n`)
  if (options.json !== true) for (const warning of answer.warnings) note(`Warning: ${warning}`)
}
