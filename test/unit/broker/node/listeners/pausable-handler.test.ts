import { expect, test } from 'vitest'
import { PausableHandler } from '../../../../../src/broker/node/listeners/pausable-handler.ts'

function connected() {
  const handled: string[] = []
  const handle = (frame: Buffer) => {
    handled.push(String(frame))
    return 'none' as const
  }
  const handler = new PausableHandler({
    mayOverlap: () => true,
    isBrief: () => true,
    isChange: () => true,
    open: () => ({ handle }),
  })
  const conversation = handler.open({} as never)
  return { handler, handled, send: (text: string) => conversation.handle(Buffer.from(text)) }
}

test('a request in the turn of the resume does not overtake a held one', async () => {
  const { handler, handled, send } = connected()
  const first = send('first')
  handler.resume()
  await Promise.all([first, send('second')])
  expect(send('third')).toBe('none')
  expect(handled).toEqual(['first', 'second', 'third'])
})

test('a pause in the turn of the resume keeps the requests', async () => {
  const { handler, handled, send } = connected()
  const first = send('first')
  handler.resume()
  handler.pause()
  await new Promise(setImmediate)
  expect(handled).toEqual([])
  handler.resume()
  await first
  expect(handled).toEqual(['first'])
})
