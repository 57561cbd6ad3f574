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
  let response = await askHealth(options)
  let lastProblems = ''
  while (!response.ok && performance.now() < deadlineMs) {
    const problems = response.problems.join('; ')
    if (problems !== lastProblems) note(`Waiting: ${problems}`)
    lastProblems = problems
    await sleep(retryMs)
    response = await askHealth(options)
  }
  if (!response.ok) process.exitCode = exitCodes.error
  await show(options, response, () => `${response.ok ? 'ok' : response.problems.join('\n')}\n`)
  if (options.json !== true) for (const warning of response.warnings) note(`Warning: ${warning}`)
}
