/** An application that writes all the time, and a watch of how many nodes are down. */
import { deepEqual, ok } from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '../../../src/client.ts'
import { until } from '../../support/condition.ts'

export type Load = Awaited<ReturnType<typeof startLoad>>

/** `nodes` are the machines to watch. The caller changes that set as machines come and go. With `reconnects`, each write has a new client. */
export async function startLoad(
  optionsOf: () => Parameters<typeof connect>[0],
  nodes: ReadonlySet<string>,
  reconnects = false,
) {
  const client = await connect(optionsOf())
  const send = async (partition: number, value: string) => {
    const own = reconnects ? await connect(optionsOf()) : undefined
    await (own ?? client).send('orders', { partition, value: Buffer.from(value) }).finally(() => own?.close())
  }
  const acknowledged: string[] = []
  const outages: string[] = []
  const seenDown = new Set<string>()
  let longestPauseMs = 0
  let isRunning = true
  // One writer for each partition, so that a pause of any partition counts.
  const writers = [0, 1, 2].map(async (partition) => {
    for (let count = 0, lastMs = performance.now(); isRunning; await sleep(reconnects ? 250 : 50)) {
      const value = `${partition}-${count++}`
      const isStored = await send(partition, value).then(
        () => true,
        (error) => console.log(`A write failed: ${error.message}`),
      )
      if (isStored !== true) continue
      acknowledged.push(value)
      longestPauseMs = Math.max(longestPauseMs, performance.now() - lastMs)
      lastMs = performance.now()
    }
  })
  const watch = (async () => {
    for (; isRunning; await sleep(100)) {
      const names = [...nodes]
      const states = await Promise.all(names.map(isDown))
      const down = names.filter((name, index) => states[index] && nodes.has(name))
      for (const name of down) seenDown.add(name)
      if (down.length > 1) outages.push(`${down.join(' and ')} at ${new Date().toISOString()}`)
    }
  })()
  async function progress(): Promise<void> {
    const before = acknowledged.length
    const hasWritten = (partition: number) =>
      acknowledged.slice(before).some((each) => each.startsWith(`${partition}-`))
    await until(() => [0, 1, 2].every(hasWritten), 'all partitions take writes')
  }
  return {
    /** Runs a change. Returns the nodes that were down during it, and the longest time between two writes to one partition. */
    async during(change: () => Promise<unknown>) {
      await progress()
      longestPauseMs = 0
      seenDown.clear()
      await change()
      await progress()
      deepEqual(outages.slice(0, 5), [], 'two nodes were down at once')
      return { down: [...seenDown].sort(), pauseMs: Math.round(longestPauseMs) }
    },
    /** Stops, and checks that the cluster has every acknowledged record. */
    async verify(): Promise<number> {
      await progress()
      isRunning = false
      await Promise.all([...writers, watch])
      const missing = new Set(acknowledged)
      await client.close()
      const reader = await connect(optionsOf())
      const timer = setTimeout(() => void reader.close(), 60_000)
      try {
        for await (const { value } of reader.read('orders')) if (missing.delete(`${value}`) && missing.size === 0) break
      } finally {
        clearTimeout(timer)
        await reader.close()
        ok(missing.size === 0, `${missing.size} acknowledged records are missing`)
      }
      return acknowledged.length
    },
  }
}

/** A slow answer is no sign: the machine may only be busy. */
async function isDown(name: string): Promise<boolean> {
  const signal = AbortSignal.timeout(500)
  try {
    const response = await fetch(`http://${name}:9644/livez`, { signal, headers: { accept: 'application/json' } })
    return ((await response.json()) as { state: string }).state !== 'running'
  } catch {
    return !signal.aborted
  }
}
