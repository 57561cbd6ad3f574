import { expect, test } from 'vitest'
import { startBroker } from '../../../../src/index.ts'
import { callConsole, write } from '../../../support/http/console.ts'

const stored = (subject: string, version: number, id: number, deleted = false) => ({
  key: JSON.stringify({ keytype: 'SCHEMA', subject, version, magic: 1 }),
  value: JSON.stringify({ subject, version, id, schema: `{"type":"fixed","name":"F","size":${id}}`, deleted }),
})

test('a read-only console pages through 100,000 versions from _schemas alone', {
  tags: 'long',
  timeout: 120_000,
}, async () => {
  await using broker = await startBroker({ topics: ['_schemas', 'orders'], config: { 'http.console': 'read-only' } })
  const url = await broker.console()
  const half = 50_000
  await write(broker, '_schemas', [
    ...Array.from({ length: half }, (_, index) => stored('orders-value', index + 1, index + 1)),
    ...Array.from({ length: half }, (_, index) => stored(`s${index}`, 1, index + 1)),
  ])
  const loaded = async () => (await callConsole(url, 'subjects')).list.total
  await expect.poll(loaded, { timeout: 90_000 }).toBe(half + 1)

  const { list, hasRegistry } = await callConsole(url, 'subjects', { sort: 'versionCount', isDescending: true })
  expect([hasRegistry, list.rows.length]).toEqual([false, 50])
  expect(list.rows[0]).toMatchObject({ subject: 'orders-value', versionCount: half, level: 'BACKWARD' })
  const { found } = await callConsole(url, 'subject', { schema: '7', preferred: 'orders-value', page: 1 })
  expect(found).toMatchObject({
    topic: 'orders',
    shown: { version: 7 },
    base: { version: 6 },
    versions: { total: half },
  })
  expect(found?.versions.rows[0]?.version).toBe(9)
  expect((await callConsole(url, 'subjects', { topic: 'orders' })).list.total).toBe(1)

  await write(broker, '_schemas', [stored('s49999', 1, half, true)])
  expect((await callConsole(url, 'subjects', { filter: 's49999' })).list.rows).toEqual([])
  expect((await callConsole(url, 'subjects', { filter: 's49999', deleted: true })).list.rows).toMatchObject([
    { isDeleted: true },
  ])
  expect((await callConsole(url, 'subject', { subject: '__proto__' })).found).toBeNull()
  await expect(callConsole(url, 'subject', { subject: 's1', version: -1 })).rejects.toThrow('400 version')
})
