import { useLayoutEffect, useState } from 'preact/hooks'

/** A value outside the components, which draws those that use it again when it changes. */
export class Signal<T> {
  #value: T
  readonly #listeners = new Set<() => void>()

  constructor(value: T) {
    this.#value = value
  }

  get value(): T {
    return this.#value
  }

  set value(next: T) {
    if (next === this.#value) return
    this.#value = next
    for (const listener of this.#listeners) listener()
  }

  /** Returns the function that ends the subscription. */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }
}

export function useSignal<T>(signal: Signal<T>): T {
  const [, redraw] = useState({})
  useLayoutEffect(() => signal.subscribe(() => redraw({})), [signal])
  return signal.value
}
