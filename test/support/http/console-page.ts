/** Drives the console in Chromium. */
import { join } from 'node:path'
import { AxeBuilder } from '@axe-core/playwright'
import type { Browser, Locator, Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, expect, onTestFinished } from 'vitest'
import { launchBrowser } from './browser.ts'

/** A folder for pictures of every screen. docs/images has some of them. */
const pictures = process.env.ROOKERY_PICTURES
export const desktop = { width: 1120, height: 680 }
export const phone = { width: 360, height: 740 }
export const longWait = { timeout: 60_000 }
export const hostile = `<img src=x onerror=alert(1)>"'\\"</script>&a=%#/../\${1}`

const wide = { width: 1360, height: 800 }

export let page: Page

/** Opens `page` for the tests of a suite. A script error or a breach of the content policy fails the test. */
export function useBrowser(timezoneId?: string): void {
  const incidents: string[] = []
  let browser: Browser | undefined
  beforeAll(async () => {
    browser = await launchBrowser()
    const context = await browser.newContext({
      viewport: desktop,
      ignoreHTTPSErrors: true,
      ...(timezoneId && { timezoneId }),
      permissions: ['clipboard-read', 'clipboard-write'],
    })
    page = await context.newPage()
    page.on('pageerror', (error) => incidents.push(error.message))
    page.on('console', (line) => /Content Security|Trusted/.test(line.text()) && incidents.push(line.text()))
  })
  afterEach(() => expect(incidents.splice(0)).toEqual([]))
  afterAll(() => browser?.close())
}

export const button = (name: string) => page.getByRole('button', { name, exact: true })
export const link = (name: string) => page.getByRole('link', { name, exact: true })
export const field = (name: string) => page.getByRole('textbox', { name, exact: true }).last()
export const table = (name: string) => page.getByRole('region', { name, exact: true })
export const choice = (name: string) => page.getByRole('combobox', { name, exact: true })
export const dialog = () => page.getByRole('dialog')
export const tab = (name: string) =>
  page.getByRole('main').getByRole('navigation').getByRole('link', { name, exact: true })

export async function shows(text: string | RegExp, where = page.getByRole('main')): Promise<void> {
  await expect.poll(async () => (await where.allInnerTexts()).join(' ').replace(/\s+/g, ' '), longWait).toMatch(text)
}

export async function signIn(password: string): Promise<void> {
  await page.getByLabel('Password', { exact: true }).fill(password)
  await button('Sign in').click()
  await button('Sign out').waitFor()
}

/** The node gets the next such call at once. The page gets its response at `deliver`, or never after `lose`. */
export async function holdResponse(name: string) {
  const [handled, verdict] = [Promise.withResolvers<number>(), Promise.withResolvers<boolean>()]
  await page.route(
    `**/api/${name}`,
    async (route) => {
      const response = await route.fetch()
      handled.resolve(response.status())
      await ((await verdict.promise) ? route.fulfill({ response }) : route.abort())
    },
    { times: 1 },
  )
  onTestFinished(() => verdict.resolve(true))
  return { status: handled.promise, deliver: () => verdict.resolve(true), lose: () => verdict.resolve(false) }
}

/** The words in tables and dialogs that have a box on more than one line. `word` needs the flag `g`. */
export function brokenWords(word: RegExp): Promise<string[]> {
  return page.evaluate(`[...document.querySelectorAll('td, td *, dialog pre *')].flatMap((each) => [...each.childNodes])
    .filter((node) => node.nodeType === 3)
    .flatMap((node) => [...node.data.matchAll(${word})].filter((word) => {
      const range = new Range()
      range.setStart(node, word.index)
      range.setEnd(node, word.index + word[0].length)
      return new Set([...range.getClientRects()].map(({ top }) => top)).size > 1
    }).map(([word]) => word))`)
}

/** Does `work` again and again until a chart has seen its effect. For a picture, until the chart has a curve. */
export async function untilCharted(title: string, work: (round: number) => Promise<unknown>): Promise<void> {
  const line = page.getByRole('figure').filter({ hasText: title }).locator('polyline').first()
  let round = 0
  const heights = async () => {
    await work(round++)
    const points = (await line.count()) === 0 ? '' : await line.getAttribute('points')
    return points?.split(' ').filter((point) => Number(point.split(',')[1]) < 100).length
  }
  await expect.poll(heights, { ...longWait, interval: 500 }).toBeGreaterThan(pictures === undefined ? 0 : 4)
}

/** Reaches a control with Tab alone. */
export async function tabTo(target: Locator): Promise<void> {
  await target.waitFor()
  for (let presses = 0; (await target.and(page.locator(':focus')).count()) === 0; presses++) {
    expect(presses).toBeLessThan(60)
    await page.keyboard.press('Tab')
  }
}

export async function press(target: Locator): Promise<void> {
  await tabTo(target)
  await page.keyboard.press('Enter')
}

async function photograph(name: string, size: typeof desktop): Promise<void> {
  // A long page gets half a screen more, except for the picture in the README.
  const maxHeight = size.height * (name === 'columns' && size === desktop ? 1 : 1.5)
  const height = Math.min(maxHeight, await page.evaluate<number>('document.documentElement.scrollHeight'))
  await page.setViewportSize({ ...size, height })
  await page.screenshot({
    path: join(pictures!, `console-${name}${size === phone ? '-phone' : size === wide ? '-wide' : ''}.png`),
    caret: 'initial',
  })
  await page.setViewportSize(size)
}

/** Checks the screen with axe: dark on a phone, then light on a desktop. */
export async function inspect(name: string): Promise<void> {
  if (pictures !== undefined) {
    await page.setViewportSize(wide)
    await photograph(name, wide)
  }
  for (const [colorScheme, size] of [
    ['dark', phone],
    ['light', desktop],
  ] as const) {
    await page.emulateMedia({ colorScheme })
    await page.setViewportSize(size)
    if (pictures !== undefined) await photograph(name, size)
    // The legacy mode saves opening a second page. It differs only for frames.
    const { violations } = await new AxeBuilder({ page })
      .setLegacyMode()
      .options({ resultTypes: ['violations'], preload: false })
      .analyze()
    expect
      .soft(
        violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`),
        `${name}, ${colorScheme}`,
      )
      .toEqual([])
    const overflows =
      '[...document.querySelectorAll("html, dialog")].some((each) => each.scrollWidth > each.clientWidth)'
    expect.soft(await page.evaluate(overflows), `${name} is wider than ${size.width}`).toBe(false)
  }
}
