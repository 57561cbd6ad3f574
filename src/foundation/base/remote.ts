/**
 * The functions of another thread. Arguments and results are plain data. They are cloned at the end of the turn, so they
 * must not change before. Functions begin in the order of their calls.
 */
export interface Remote<Calls> {
  /** Rejects with the function's exception, or when the thread has ended. */
  call<Name extends keyof Calls>(name: Name, ...input: InputOf<Calls[Name]>): Promise<OutputOf<Calls[Name]>>
  /** A call without a response. An exception of the function stops the node. */
  tell<Name extends keyof Calls>(name: Name, ...input: InputOf<Calls[Name]>): void
}

type InputOf<Call> = Call extends (...input: infer Input) => unknown ? Input : never
type OutputOf<Call> = Call extends (...input: never) => infer Output ? Awaited<Output> : never
