/** A test runner that looks for leaks, as Deno's can, fails a test for any pending timer, even one that keeps no process alive. */
import { createHook } from 'node:async_hooks'
import { expect, onTestFinished, test } from 'vitest'
import { startBroker, startCluster } from '../../../src/index.ts'
import { openQueue, work } from '../../../src/queue.ts'

/** The result lists where Rookery has set each timer that is still pending. */
function watchTimers(): () => string[] {
  const stacks = new Map<{ _destroyed?: boolean }, string>()
  const hook = createHook({
    init(_id, type, _trigger, timer) {
      if (type === 'Timeout') stacks.set(timer, new Error('Pending timer').stack!)
    },
  }).enable()
  onTestFinished(() => void hook.disable())
  return () => [...stacks].flatMap(([timer, stack]) => (!timer._destroyed && stack.includes('RealTimer') ? stack : []))
}

test.each([
  ['broker', () => startBroker({ topics: ['emails'] })],
  ['cluster', () => startCluster({ topics: ['emails'] })],
])('a stopped %s leaves no timer, just after it has run a job', async (_, start) => {
  const pendingTimers = watchTimers()
  await using broker = await start()
  const emails = { bootstrapServers: broker.bootstrapServers, topic: 'emails' }
  const done = Promise.withResolvers<void>()
  const worker = await work({ ...emails, group: 'mailers', from: 'earliest' }, () => done.resolve())
  const queue = await openQueue(emails)
  await queue.add({ to: 'anna' })
  await done.promise
  expect(pendingTimers()).not.toEqual([])

  await Promise.all([worker.stop(), queue.close()])
  await broker.stop()
  expect(pendingTimers()).toEqual([])
})
