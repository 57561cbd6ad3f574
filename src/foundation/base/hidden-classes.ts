const kept: object[] = []

/**
 * Keeps one instance of a class whose objects live only as long as a request.
 *
 * V8 frees the hidden class of such objects if a collection finds none of them, and throws away all compiled code that refers to
 * it. That happens in the first pause of a few seconds: about 200 functions on the path of a record were lost, and the broker
 * served a third less until they were compiled again.
 *
 * Give the instance a fraction in each field that will hold one. Otherwise V8 replaces its hidden class with a wider one,
 * which this instance does not keep.
 */
export function keepHiddenClass(instance: object): void {
  kept.push(instance)
}
