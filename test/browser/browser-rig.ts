import { accessSync, constants } from 'node:fs'
import { delimiter, join } from 'node:path'
import { type BrowserContextOptions, chromium, type Page } from 'playwright-core'
import type { Test } from 'tap'
import type { DevCluster } from '../../deploy/dev.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'
import { withHome } from '../own-home.ts'

const names = ['chromium', 'chromium-browser', 'google-chrome']
/** Nothing that the browser does by itself may reach other machines. */
const quiet = [
  '--no-sandbox',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync'
]
/** The machine may be busy. */
const stepMsMax = 60_000
/**
 * Makes pages poll every 2 s where they would pause for up to 15 s. Longer pauses stay, so a step still fails if a page relies on
 * one of those to show a change.
 */
const quickPolls = `{
  const after = setTimeout
  window.setTimeout = (run, ms, ...rest) => after(run, ms > 2000 && ms <= 15000 ? 2000 : ms, ...rest)
}`

/** @returns undefined if no browser is installed */
export function browserPath(): string | undefined {
  const places = (process.env['PATH'] ?? '').split(delimiter).flatMap(folder => names.map(name => join(folder, name)))
  return places.find(path => {
    try {
      accessSync(path, constants.X_OK)
      return true
    } catch {
      return false
    }
  })
}

/** Opens pages in one browser, which is closed when the test ends. */
export async function openBrowser(
  t: Test,
  executablePath: string
): Promise<(url: string, options?: BrowserContextOptions) => Promise<Page>> {
  const browser = await chromium.launch({ executablePath, args: quiet, env: withHome(temporaryDirectory(t)) })
  t.teardown(() => browser.close())
  return async (url, options = {}) => {
    const context = await browser.newContext({ viewport: { width: 1_280, height: 900 }, ...options })
    context.setDefaultTimeout(stepMsMax)
    await context.addInitScript(quickPolls)
    const page = await context.newPage()
    page.on('pageerror', error => t.fail(`an error in the page: ${error.message}`))
    await page.goto(url)
    return page
  }
}

export const token = 'bell-tower'

/** What the steps of an area work with. */
export interface Scene {
  /** host-1 to host-3, secured by `token`. */
  readonly cluster: DevCluster
  /** The console of host-1, logged in with the cluster's token. It shows the page that the step before has left. */
  readonly page: Page
  /** The console, logged in as the writer `shop`, who may write keys `eu-…` of `orders`, and read `prices`. */
  readonly writer: Page
  /** The address of host-1: `http://127.0.0.1:PORT`. */
  readonly url: string
  /** Opens a page that shares nothing with the others. */
  readonly open: (url: string, options?: BrowserContextOptions) => Promise<Page>
  /** Sends a request below `/api/v1/` of host-1, with the cluster's token and a JSON body. */
  readonly api: (method: string, path: string, body?: unknown) => Promise<Response>
}

export type Phase = 'healthy' | 'restricted' | 'frozen' | 'thawed' | 'growing'

/**
 * The steps of one area, by phase. `healthy` leaves all hosts up. host-3 is frozen and considered down during `frozen`, and up
 * again in `thawed`. `growing` comes last, and may add hosts. Steps do not rely on those of another area.
 */
export type Steps = { readonly [Name in Phase]?: (t: Test, scene: Scene) => Promise<void> }

/** Follows a link of the navigation. */
export async function visit(page: Page, name: string): Promise<void> {
  await page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name, exact: true }).click()
}

export async function logIn(page: Page, secret: string): Promise<Page> {
  await page.getByLabel('Token of the cluster').fill(secret)
  await page.keyboard.press('Enter')
  await page.getByRole('button', { name: 'Log out' }).waitFor()
  return page
}
