import { runInNewContext } from 'node:vm'
import { expect, onTestFinished, test, vi } from 'vitest'
import { outgoingOf } from '../../../../src/client/api/new-record.ts'
import type { NewRecord } from '../../../../src/client/api/record-types.ts'

const outgoing = (record: unknown) => outgoingOf('orders', record as NewRecord, undefined)

test.each([
  new ArrayBuffer(4),
  new DataView(new ArrayBuffer(4)),
  new Blob(['latte']),
  new Error('no milk'),
  new Response('latte'),
  new Map([[1, 2]]),
  Promise.resolve(1),
  /latte/,
])('a value that JSON would empty is refused: %s', (value) => {
  expect(() => outgoing({ value })).toThrow('value must be a JSON value or a Buffer')
})

test('an object that is empty is sent', () => {
  for (const value of [{}, { item: undefined }, Object.create(null), new (class {})(), runInNewContext('({})')]) {
    expect(outgoing({ value })).toMatchObject({ value: '{}' })
  }
})

test('the headers of a consumed record can be sent on, also if a name repeats', () => {
  const headers = [
    { key: 'hop', value: Buffer.from('a') },
    { key: 'hop', value: 'b' },
    { key: 'none', value: null },
  ]
  expect(outgoing({ value: 1, headers })).toMatchObject({ headers })
})

test.each([[[null]], [[['hop', 'a']]], [[{ key: 'hop' }]], [[{ key: 1, value: 'a' }]], [new Array(1)], [new Map()]])(
  'the headers %j are refused',
  (headers) => {
    // A second record of a topic takes the quick check.
    void outgoing({ value: 1 })
    expect(() => outgoing({ value: 1, headers })).toThrow(/^headers must be an object of strings/)
  },
)

test('a string of JSON is still sent as JSON, with one warning for the process', async () => {
  // Another test of this process may have caused the warning, so this one has its own copy of the module.
  const path = '../../../../src/client/api/new-record.ts?fresh'
  const fresh = await import(path)
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  onTestFinished(() => warn.mockRestore())
  for (const value of ['tea', '[info] tea', '42']) fresh.outgoingOf('orders', { value }, undefined)
  expect(warn).not.toHaveBeenCalled()
  for (const _ of [1, 2])
    expect(fresh.outgoingOf('orders', { value: '{}' }, undefined)).toMatchObject({ value: '"{}"' })
  expect(warn.mock.calls).toEqual([[expect.stringContaining('Buffer.from(text)'), expect.anything()]])
})

test('an asynchronous serializer that reuses its buffer is warned of once calls overlap', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  onTestFinished(() => warn.mockRestore())
  const scratch = Buffer.alloc(8)
  const reusing = async (value: unknown) => scratch.subarray(0, scratch.write(`${value}`))
  for (const value of [1, 2]) await outgoingOf('orders', { value }, reusing)
  await Promise.all([1, 2].map((value) => outgoingOf('orders', { value }, async () => Buffer.from('tea'))))
  expect(warn).not.toHaveBeenCalled()
  await Promise.all([1, 2, 3].map((value) => outgoingOf('orders', { value }, reusing)))
  expect(warn.mock.calls).toEqual([[expect.stringContaining('Return a copy'), expect.anything()]])
})
