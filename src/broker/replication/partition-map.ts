/** A map by topic (name or id) and partition. A look-up builds no key, which would cost more than the rest of it. */
export class PartitionMap<T> {
  readonly #topics = new Map<string, Map<number, T>>()
  #size = 0

  get size(): number {
    return this.#size
  }

  get(topic: string, partition: number): T | undefined {
    return this.#topics.get(topic)?.get(partition)
  }

  set(topic: string, partition: number, value: T): void {
    const partitions = this.#topics.get(topic) ?? new Map<number, T>()
    if (partitions.size === 0) this.#topics.set(topic, partitions)
    if (!partitions.has(partition)) this.#size++
    partitions.set(partition, value)
  }

  /** Returns true if there was an entry. */
  delete(topic: string, partition: number): boolean {
    const partitions = this.#topics.get(topic)
    if (partitions?.delete(partition) !== true) return false
    if (partitions.size === 0) this.#topics.delete(topic)
    this.#size--
    return true
  }

  clear(): void {
    this.#topics.clear()
    this.#size = 0
  }

  /** Grouped by topic. */
  values(): T[] {
    const values: T[] = []
    for (const partitions of this.#topics.values()) for (const value of partitions.values()) values.push(value)
    return values
  }
}
