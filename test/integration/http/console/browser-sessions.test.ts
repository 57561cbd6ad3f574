import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { nativeTimers } from '../../../../src/foundation/platform/real/native-timers.ts'
import { Sessions } from '../../../../src/http/sessions.ts'
import { type Broker, startBroker } from '../../../../src/index.ts'
import { replacing } from '../../../simulation/simulator/cluster/replacing.ts'
import { callConsole } from '../../../support/http/console.ts'
import { button, dialog, field, inspect, page, shows, signIn, useBrowser } from '../../../support/http/console-page.ts'
import { serve, serveProxy } from '../../../support/http/proxy.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'

const password = 'sésame: 1'
let broker: Broker
let url: string

/** The two secrets with which the page makes its calls. A request that a navigation cancels never gets its cookie. */
async function sessionHeaders() {
  const response = await page.waitForResponse((each) => each.url().includes('/api/') && each.ok())
  const headers = await response.request().allHeaders()
  return { cookie: headers.cookie!, 'x-rookery-session': headers['x-rookery-session']! }
}

/** The check runs the long cases without the others, so they can't go on where an earlier case has ended. */
async function openWithNewSession(route: string): Promise<void> {
  await page.goto('about:blank')
  await page.context().clearCookies()
  await page.goto(`${url}#/${route}`)
  await signIn(password)
}

describeWithPeer('chromium', 'signing in to the console in a browser', () => {
  useBrowser()
  beforeAll(async () => {
    broker = await startBroker({
      topics: ['orders'],
      config: { 'http.password': password },
      security: { users: { admin: { password: 'kafka-secret', superUser: true } }, allow: [] },
    })
    url = await broker.console()
  })
  afterAll(() => broker?.stop())

  test('behind a proxy with a path prefix, a user signs in and out, and the old session gets nothing', async () => {
    const proxy = await serveProxy((path) => url + path.slice('/kafka/'.length))
    await page.goto(`${proxy}kafka/#/topics`)
    await page.getByLabel('Password').fill('wrong')
    await page.keyboard.press('Enter')
    await shows('The password is wrong')
    await signIn(password)
    await page.reload()
    const headers = await sessionHeaders()
    await shows('orders In sync')
    expect(await page.context().cookies()).toMatchObject([{ path: '/kafka/api', httpOnly: true, sameSite: 'Strict' }])
    expect((await callConsole(url, 'topics', {}, headers)).total).toBe(1)

    await Promise.all([page.waitForResponse('**/signOut'), button('Sign out').click()])
    await shows(/^Sign in to Rookery Password/)
    await expect(callConsole(url, 'topics', {}, headers)).rejects.toThrow('401')
    await page.reload()
    await shows(/^Sign in to Rookery Password/)
  })

  test('a Kafka password is kept only on request, and goes at the sign-out', async () => {
    const secret = page.getByLabel('Your password or token')
    const reopened = async () => {
      await button('Close').click()
      await button('New ACL').click()
      return await secret.inputValue()
    }
    await page.goto(`${url}#/acls`)
    await signIn(password)
    await button('New ACL').click()
    await secret.fill('kafka-secret')
    expect(await reopened()).toBe('')
    await secret.fill('kafka-secret')
    await page.getByLabel('Keep it').check()
    expect(await reopened()).toBe('kafka-secret')
    await button('Close').click()
    await button('Sign out').click()
    await signIn(password)
    await button('New ACL').click()
    expect(await secret.inputValue()).toBe('')
  })

  test('the dialog of an ACL says that its user is unknown, and not that it applies', { tags: 'long' }, async () => {
    await openWithNewSession('acls')
    await button('New ACL').click()
    await field('User').fill('Admin')
    await field('Name').fill('orders')
    await shows(/^(?!.*applies at once).*No user Admin is known.* Did you mean admin\?/, dialog())
    await inspect('unknown-user')
    page.once('dialog', (leaving) => leaving.accept())
    await page.reload()
  })

  test('a draft outlasts the end of its session, and is hidden until the next', async () => {
    const [headers] = await Promise.all([sessionHeaders(), page.goto(`${url}#/messages?topic=orders`)])
    await button('New message').click()
    await field('Value').fill('a draft')
    await callConsole(url, 'signOut' as never, {}, headers)
    await shows('Your session has expired')
    expect(await dialog().count()).toBe(0)
    await page.getByLabel('Password').fill(password)
    await page.keyboard.press('Enter')
    await button('Send').click()
    await shows('null a draft')
    // Otherwise the cookies would pile up with each restart of the node, until a request is too large.
    expect(await page.context().cookies(`${url}api/status`)).toHaveLength(1)
  })

  test('a session ends by itself after 12 hours', { tags: 'long' }, async () => {
    await openWithNewSession('topics')
    await button('Sign out').click()
    {
      // Only the session's start is moved back, so that the broker's own time goes on as usual.
      using _ = replacing(Sessions, 'open', (open, [headers]) => {
        const nowMs = nativeTimers.monotonicMs()
        using _clock = vi.spyOn(nativeTimers, 'monotonicMs').mockReturnValue(nowMs - 12 * 3_600_000 + 3000)
        return open(headers)
      })
      await page.getByLabel('Password').fill(password)
      await Promise.all([page.waitForResponse('**/signIn'), page.keyboard.press('Enter')])
    }
    await shows('Your session has expired')
    await signIn(password)
  })

  test('a page on another port of the same host cannot use the session, even with the cookie that it gets', async () => {
    let cookie = ''
    const other = await serve(({ headers }, response) => {
      cookie ||= headers.cookie ?? ''
      response.end('Another site')
    })
    await page.goto(`${other}api/page`)
    const [response] = await Promise.all([
      page.waitForEvent('requestfailed', (each) => each.url().endsWith('deleteTopic')),
      page.evaluate(
        `fetch('${url}api/deleteTopic', { method: 'POST', credentials: 'include', body: '{"topic":"orders"}' }).catch(String)`,
      ),
    ])
    expect(response.failure()).not.toBeNull()
    expect(cookie).toMatch(/^rookery-/)
    await expect(callConsole(url, 'topics', {}, { cookie })).rejects.toThrow('401')
    await page.goto(`${url}#/topics`)
    await shows('orders In sync')
  })
})
