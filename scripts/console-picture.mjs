// node scripts/console-picture.mjs [SECONDS]: photographs the console of a real cluster for the README. Five hosts serve requests
// for that long, and one of them is frozen halfway. Needs Chromium, and an idle machine: the picture shows the latency.
import './node-version.mjs'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { build, buildIsCurrent, root } from './build.mjs'
import { fail, SetUpError } from './set-up-error.mjs'

const file = join(root, 'docs', 'console-overview.png')
/** Hosts record their figures every 10 s, and the tiles need a few of them for a line. */
const loadMs = 1_000 * Number(process.argv[2] ?? 120)
const keys = 20_000
const clients = 4

if (!(loadMs > 0)) fail(new SetUpError(`SECONDS is ${process.argv[2]}: expected a number above 0`))
if (!buildIsCurrent()) await build().catch(fail)
const built = path => import(pathToFileURL(join(root, 'build', path)).href)
const { connect } = await built('index.js')
const { browserPath, openBrowser } = await built('test/browser/browser-rig.js')
const { DevCluster } = await built('deploy/dev.js')
const { claimBasePort } = await built('bench/peers/free-ports.js')

/** Reads and writes shopping carts until the signal aborts. */
async function shop(carts, signal) {
  while (!signal.aborted) {
    const key = `customer-${Math.floor(Math.random() * keys)}`
    const cart = { items: ['milk', 'bread', 'tea'], note: 'x'.repeat(400) }
    // The tile of errors counts requests that fail.
    await (Math.random() < 0.3 ? carts.set(key, cart) : carts.get(key)).catch(() => {})
    await wait(20)
  }
}

const browser = browserPath() ?? fail(new SetUpError('no browser was found: install Chromium'))
const data = mkdtempSync(join(tmpdir(), 'carillon-picture-'))
const options = { hosts: 5, data, basePort: await claimBasePort(5), threads: 1, token: '', logLevel: 'error', say: console.log }
const cluster = new DevCluster(options)
/** @type {(() => unknown)[]} */
const cleanUps = [() => rmSync(data, { recursive: true, force: true }), () => cluster.stop()]
try {
  await cluster.start()
  const store = await connect({ servers: cluster.servers[0] })
  const load = new AbortController()
  const shoppers = Promise.all(Array.from({ length: clients }, () => shop(store.bucket('carts'), load.signal)))
  cleanUps.push(async () => {
    load.abort()
    await shoppers
    await store.close()
  })
  await wait(loadMs / 2)
  const frozen = cluster.processOf('host-4')
  frozen.kill('SIGSTOP')
  cleanUps.push(() => frozen.kill('SIGCONT'))
  await wait(loadMs / 2)
  const open = await openBrowser({ teardown: end => cleanUps.push(end), fail: console.error }, browser)
  const screen = { viewport: { width: 1_360, height: 900 }, deviceScaleFactor: 1.5 }
  const page = await open(`http://127.0.0.1:${cluster.hosts[0].httpPort}/console`, screen)
  await page.getByRole('heading', { name: 'host-4 is down, but' }).waitFor()
  // The console uses the system's font, which on a server is rarely one that users see.
  await page.evaluate('document.documentElement.style.fontFamily = "Inter, system-ui, sans-serif"')
  await page.getByLabel('Find the place of a key').fill('customer-42')
  await page.getByLabel('In bucket').fill('carts')
  await page.getByLabel('In bucket').blur()
  await page.getByRole('link', { name: 'Open the key' }).waitFor()
  await wait(3_000)
  const { y, height } = await page.getByRole('region', { name: 'Ring', exact: true }).boundingBox()
  await page.setViewportSize({ ...screen.viewport, height: Math.floor(y + height) + 15 })
  await page.screenshot({ path: file })
  console.log(`wrote ${file}`)
} finally {
  for (const cleanUp of cleanUps.toReversed()) await cleanUp()
}
