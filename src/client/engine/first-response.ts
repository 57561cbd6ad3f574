import type { Timer, Timers } from '../../foundation/platform/index.ts'
import { type ConnectionError, isConnectionError } from './retry-state.ts'

/**
 * Asks the candidates in order, and resolves with the first response. The next candidate is asked when one has a connection
 * error or has been silent for `silenceMs`, so a dead machine does not cost a timeout. Any other error is thrown, once
 * the candidates before it have failed too: a slow broker may still answer.
 */
export function firstResponse<Candidate, Response>(
  timers: Timers,
  candidates: readonly Candidate[],
  silenceMs: number,
  ask: (candidate: Candidate) => Promise<Response>,
): Promise<{ readonly candidate: Candidate; readonly response: Response } | { readonly errors: ConnectionError[] }> {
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
      if (isConnectionError(error)) askNext()
      else stopAsking()
      const first = candidates.findIndex((_, each) => !isConnectionError(errors[each]))
      if (first < 0) resolve({ errors: errors as ConnectionError[] })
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
