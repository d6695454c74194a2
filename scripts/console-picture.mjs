// node scripts/console-picture.mjs: photographs the page Actors of a real cluster for the README. Needs Chromium and the font Inter.
// The cluster is idle, so that no figure in the picture passes for its speed.
import './node-version.mjs'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { build, buildIsCurrent, root } from './build.mjs'
import { fail, SetUpError } from './set-up-error.mjs'

const file = join(root, 'docs', 'console-actors.png')
const hosts = 3

if (!buildIsCurrent()) await build().catch(fail)
const built = path => import(pathToFileURL(join(root, 'build', path)).href)
const { browserPath, openBrowser } = await built('test/browser/browser-rig.js')
const { DevCluster } = await built('deploy/dev.js')
const { claimBasePort } = await built('bench/peers/free-ports.js')

const browser = browserPath() ?? fail(new SetUpError('no browser was found: install Chromium'))
const data = mkdtempSync(join(tmpdir(), 'carillon-picture-'))
const options = { hosts, data, basePort: await claimBasePort(hosts), threads: 2, token: '', logLevel: 'error', say: console.log }
const cluster = new DevCluster(options)
/** @type {(() => unknown)[]} */
const cleanUps = [() => rmSync(data, { recursive: true, force: true }), () => cluster.stop()]
try {
  await cluster.start()
  const open = await openBrowser({ teardown: end => cleanUps.push(end), fail: console.error }, browser)
  const screen = { viewport: { width: 1_600, height: 900 }, deviceScaleFactor: 1.5 }
  const page = await open(`http://127.0.0.1:${cluster.hosts[0].httpPort}/console#/actors`, screen)
  const tree = page.getByRole('region', { name: 'Supervision tree' })
  await tree.getByRole('toolbar').first().waitFor()
  // The console uses the system's font, which on a server is rarely one that users see.
  await page.evaluate('document.documentElement.style.fontFamily = "Inter, system-ui, sans-serif"')
  await wait(3_000)
  // The lowest branches are cut off, so that the picture takes less space in the README.
  const { y, height } = await tree.getByRole('link', { name: 'nats-door' }).first().boundingBox()
  await page.screenshot({ path: file, clip: { x: 0, y: 0, width: screen.viewport.width, height: Math.floor(y + height) + 7 } })
  console.log(`wrote ${file}`)
} finally {
  for (const cleanUp of cleanUps.toReversed()) await cleanUp()
}
