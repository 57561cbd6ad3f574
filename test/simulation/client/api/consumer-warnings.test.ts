import { expect, test, vi } from 'vitest'
import { consumerStage } from './consumer-stage.ts'

test('a consumer that has got no partition in 10 s says so once, and not to onError', async () => {
  using warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  const { simulation, start } = await consumerStage({ partitions: 1 })
  await start('a', {}, () => undefined)
  await simulation.runFor(15_000)
  const { errors } = await start('b', {}, () => undefined)
  await simulation.runFor(9000)
  expect(warn).not.toHaveBeenCalled()
  await simulation.runFor(30_000)
  expect(warn.mock.calls).toEqual([[expect.stringContaining('no partition in 10 s'), 'ConsumerWarning']])
  expect(errors).toEqual([])
})

test('a warning that begins with the group does not name it twice', async () => {
  using warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  const { simulation, start } = await consumerStage()
  const { host } = await start('a', { onError: undefined })
  host.pause()
  await simulation.runFor(60_000)
  host.resume()
  await simulation.runFor(1000)
  expect(warn).toHaveBeenCalledWith(
    expect.stringMatching(/^Group billing has dropped this consumer/),
    'ConsumerWarning',
  )
})
