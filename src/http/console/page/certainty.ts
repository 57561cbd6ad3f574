/**
 * Decides whether what a screen shows is current and complete. A statement must be both, or the page says what it leaves out.
 *
 * `App` provides the certainty that the node's status allows, and `Loaded` lowers it for the response that it draws. The parts
 * that make claims read it: `Empty` and `Table` say that there is nothing only if it is complete, and a `Badge` is green only
 * if it is current. So a screen that is built of these parts needs no code for an outage.
 */
import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import type { Polled, Responses } from './calls.ts'

interface Certainty {
  /** The node responds, hears from a controller, and has just given this response. */
  readonly isCurrent: boolean
  /** It is current, and nothing is left out. */
  readonly isComplete: boolean
}

/** A response says in `problems` what it leaves out. If they may be of another kind too, `isWhole` tells. */
type Remarked = { readonly problems?: readonly string[]; readonly isWhole?: boolean } | undefined

export const Certainty = createContext<Certainty>({ isCurrent: false, isComplete: false })

/** Any partition may hold groups, transactions, schemas or jobs, and brokers list those without saying that some are missing. */
export function certaintyOfNode(polled: Polled<Responses['status']>): Certainty {
  const status = currentOf(polled)
  const isCurrent = status?.isCurrent === true
  return { isCurrent, isComplete: isCurrent && !status.hasOfflinePartitions }
}

/** The certainty of one response. */
export function useCertainty(polled: Polled<unknown>): Certainty {
  const outer = useContext(Certainty)
  const isCurrent = outer.isCurrent && currentOf(polled) !== undefined
  const isWhole = (polled.data as Remarked)?.isWhole ?? problemsOf(polled).length === 0
  return { isCurrent, isComplete: isCurrent && outer.isComplete && polled.isCurrent && isWhole }
}

/** The last response, unless the next one has failed or is overdue. */
export function currentOf<T>({ data, error, isOld }: Polled<T>): T | undefined {
  return error === undefined && !isOld ? data : undefined
}

export function problemsOf({ data }: Polled<unknown>): readonly string[] {
  return (data as Remarked)?.problems ?? []
}
