import type { Timer, Timers } from '../../foundation/platform/index.ts'
import { type ConnectionFault, isConnectionFault } from './retry-state.ts'

/**
 * Asks the candidates in order, and resolves with the first response. The next candidate is asked when one has a connection
 * fault or has been silent for `silenceMs`, so a dead machine does not cost a timeout. Any other error is thrown, once
 * the candidates before it have failed too: a slow broker may still answer.
 */
export function firstResponse<Candidate, Response>(
  timers: Timers,
  candidates: readonly Candidate[],
  silenceMs: number,
  ask: (candidate: Candidate) => Promise<Response>,
): Promise<{ readonly candidate: Candidate; readonly response: Response } | { readonly faults: ConnectionFault[] }> {
  return new Promise((resolve, reject) => {
    /** By candidate. */
    const errors: unknown[] = []
    let askedCount = 0
    let timer: Timer | undefined
    const stopAsking = () => {
      timer?.cancel()
      askedCount = candidates.length
    }
    const onError = (index: number, error: unknown) => {
      errors[index] = error
      if (isConnectionFault(error)) askNext()
      else stopAsking()
      const first = candidates.findIndex((_, each) => !isConnectionFault(errors[each]))
      if (first < 0) resolve({ faults: errors as ConnectionFault[] })
      else if (first in errors) reject(errors[first])
    }
    const askNext = () => {
      timer?.cancel()
      if (askedCount === candidates.length) return
      const index = askedCount++
      const candidate = candidates[index]!
      if (askedCount < candidates.length) timer = timers.set(silenceMs, askNext)
      ask(candidate).then(
        (response) => {
          stopAsking()
          resolve({ candidate, response })
        },
        (error: unknown) => onError(index, error),
      )
    }
    askNext()
  })
}
