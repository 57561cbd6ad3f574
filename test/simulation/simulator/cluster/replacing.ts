/** A method's replacement gets the original and the arguments. A getter's gets only the object. */
type Replacement<T, Member> = Member extends (...args: infer Args) => unknown
  ? (original: Member, args: Args, target: T) => unknown
  : (target: T) => Member

type Undo = (() => void) & Disposable

/** Replaces a method or a getter in every object of a class. The result undoes that. */
export function replacing<T extends object, K extends keyof T & string>(
  { prototype }: { readonly prototype: T },
  name: K,
  by: NoInfer<[T[K]] extends [(...args: never[]) => unknown] ? Replacement<T, T[K]> : (target: T) => T[K]>,
): Undo {
  const original = Object.getOwnPropertyDescriptor(prototype, name)!
  const replacement = by as (...args: unknown[]) => unknown
  function replaced(this: T, ...args: unknown[]) {
    return original.get === undefined ? replacement(original.value.bind(this), args, this) : replacement(this)
  }
  Object.defineProperty(prototype, name, original.get === undefined ? { value: replaced } : { get: replaced })
  return together(() => Object.defineProperty(prototype, name, original))
}

/** Undoes several replacements at once. */
export function together(...undos: (() => unknown)[]): Undo {
  const undoAll = () => {
    for (const undo of undos) undo()
  }
  return Object.assign(undoAll, { [Symbol.dispose]: undoAll })
}
