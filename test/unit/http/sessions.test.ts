import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { Sessions } from '../../../src/http/sessions.ts'

function setUp() {
  const time = { nowMs: 0 }
  const sessions = new Sessions({ monotonic: () => time.nowMs }, { bytes: randomBytes })
  const open = () => {
    const { token, cookie } = sessions.open({})
    return { cookie: `other=1; ${cookie.split(';')[0]}`, 'x-rookery-session': token }
  }
  return { time, sessions, open }
}

test('a session expires after twelve hours, however often it is used', () => {
  const { time, sessions, open } = setUp()
  const headers = open()
  time.nowMs = 12 * 3_600_000 - 1
  expect(sessions.has(headers)).toBe(true)
  time.nowMs++
  expect(sessions.has(headers)).toBe(false)
})

test('a session needs both of its own secrets, and its end leaves the others', () => {
  const { sessions, open } = setUp()
  const [first, second] = [open(), open()]
  const parts = [{}, { cookie: first.cookie }, { ...first, cookie: '' }, { ...first, cookie: second.cookie }]
  expect(parts.map((headers) => sessions.has(headers))).toEqual([false, false, false, false])
  expect(sessions.end(first)).toContain('=; Max-Age=0')
  expect([sessions.has(first), sessions.has(second)]).toEqual([false, true])
})

test('the cookie of a page that came over HTTPS is never sent over HTTP', () => {
  const { sessions } = setUp()
  expect(sessions.open({ origin: 'https://ops.example' }).cookie).toMatch(/; Secure$/)
  expect(sessions.open({ origin: 'http://ops.example' }).cookie).not.toContain('Secure')
})
