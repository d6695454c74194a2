// test: gate, alone, seconds 420
import t from 'tap'
import { startCluster } from '../cluster/cluster-rig.ts'
import { browserPath, logIn, openBrowser, type Phase, type Scene, token, visit } from './browser-rig.ts'
import { bucketsSteps } from './buckets-steps.ts'
import { embeddedSteps } from './embedded-steps.ts'
import { groupsSteps } from './groups-steps.ts'
import { hostSteps } from './host-steps.ts'
import { showLargeCluster } from './large-cluster.ts'
import { ringSteps } from './ring-steps.ts'
import { treeSteps } from './tree-steps.ts'
import { usersSteps } from './users-steps.ts'

const path = browserPath()
const areas = {
  embedded: embeddedSteps,
  buckets: bucketsSteps,
  groups: groupsSteps,
  tree: treeSteps,
  users: usersSteps,
  host: hostSteps,
  ring: ringSteps
}
/** `AREAS=ring,frame` runs only these. `frame` stands for the steps in this file, which concern all pages. */
const isChosen = (area: string): boolean => process.env['AREAS']?.split(',').includes(area) ?? true
const chosen = Object.entries(areas).flatMap(([area, steps]) => (isChosen(area) ? [steps] : []))

t.test('the console, followed by what a user sees', { skip: path === undefined && 'no chromium is installed' }, async t => {
  const cluster = await startCluster(t, { token })
  const open = await openBrowser(t, path!)
  const url = `http://127.0.0.1:${cluster.hosts[0]!.httpPort}`
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
  const api: Scene['api'] = (method, path, body) =>
    fetch(`${url}/api/v1/${path}`, { method, headers, body: body === undefined ? null : JSON.stringify(body) })
  const page = await open(`${url}/console`)

  await t.test('a token is set → the page asks for it, refuses a wrong one, and keeps the right one for this tab', async t => {
    await page.getByLabel('Token of the cluster').waitFor()
    await page.keyboard.type('wrong')
    await page.keyboard.press('Enter')
    await page.getByText('The host refused this token.').waitFor()
    await page.getByLabel('Token of the cluster').fill(token)
    await page.keyboard.press('Enter')
    await page.getByRole('heading', { name: 'All 3 hosts are up, and every key can be read and written.' }).waitFor()
    t.notOk(page.url().includes(token))
    await page.reload()
    await page.getByRole('heading', { name: 'All 3 hosts are up' }).waitFor()
  })

  const shop = { user: 'shop', role: 'writer', grants: ['orders:eu-', { bucket: 'prices', read_only: true }] }
  const added = (await (await api('POST', 'users', shop)).json()) as { readonly token: string }
  for (const key of ['orders/keys/eu-1', 'orders/keys/us-1', 'prices/keys/tea']) await api('PUT', `buckets/${key}`, 7)
  const writer = await logIn(await open(`${url}/console`), added.token)
  const run = async (phase: Phase): Promise<void> => {
    // The tree's last steps kill parts of a host, so they come after those that look at what the freeze has left.
    for (const steps of phase === 'thawed' ? chosen.toReversed() : chosen)
      await steps[phase]?.(t, { cluster, page, writer, url, open, api })
  }
  const awaitHeadline = async (name: string | RegExp): Promise<void> => {
    await visit(page, 'Overview')
    await page.getByRole('heading', { name }).first().waitFor()
  }

  await run('healthy')
  await run('restricted')

  if (chosen.some(steps => steps.frozen !== undefined || steps.thawed !== undefined)) {
    await awaitHeadline('All 3 hosts are up')
    const frozen = cluster.processOf('host-3')!
    frozen.kill('SIGSTOP')
    await api('PUT', 'store/late?w=3&sloppy=false&timeout=300', { value: 1 })
    await awaitHeadline('host-3 is down')
    await run('frozen')
    frozen.kill('SIGCONT')
    await awaitHeadline('All 3 hosts are up')
    await run('thawed')
  }
  await run('growing')
  if (!isChosen('frame')) return

  await t.test('a user logs out → the page asks for a token', async () => {
    await writer.getByRole('button', { name: 'Log out' }).click()
    await writer.getByLabel('Token of the cluster').waitFor()
    await writer.close()
  })

  await t.test('a phone → no page is wider than the screen', async t => {
    const links = page.getByRole('navigation', { name: 'Pages' }).getByRole('link')
    await page.setViewportSize({ width: 390, height: 844 })
    for (const name of await links.allInnerTexts()) {
      await links.getByText(name, { exact: true }).press('Enter')
      await page.locator('header a[aria-current=page]', { hasText: name }).waitFor()
      t.equal(await page.evaluate('document.documentElement.scrollWidth'), 390, name)
    }
    await page.setViewportSize({ width: 1_280, height: 900 })
  })

  await t.test('100 hosts with 1,024 partitions, seen by a phone → trouble first, short lists, and no page too wide', async t => {
    const large = await open('about:blank', { viewport: { width: 390, height: 844 } })
    await showLargeCluster(large)
    await large.goto(`${url}/console`)
    await large.getByText('96 up, 3 down, 1 suspect').waitFor()
    await large.getByRole('row', { name: /store-eu-west-1a-003.* suspect/ }).waitFor()
    t.equal(await large.getByRole('region', { name: 'Hosts' }).getByRole('row').count(), 13)
    await large.setViewportSize({ width: 1_440, height: 900 })
    const table = large.getByRole('table').filter({ hasText: /Requests.*Latency.*CPU/ })
    const { y, height } = (await table.boundingBox())!
    t.ok(y + height <= 900, 'on a laptop, twelve hosts and their load fit on the first screen')
    await large.setViewportSize({ width: 390, height: 844 })
    await large.getByRole('button', { name: 'Show 88 more hosts' }).click()
    t.equal(await large.getByRole('region', { name: 'Hosts' }).getByRole('row').count(), 101)
    await large.getByText('store-eu-west-1c-017 cannot reach store-eu-west-1a-030').waitFor()
    for (const [name, text] of [
      ['Load', 'Show 32 more clients'],
      ['Data', 'Show 375 more buckets'],
      ['Actors', 'vnode-8'],
      ['Moves and repair', 'Show 188 more tasks']
    ] as const) {
      await large.getByRole('link', { name, exact: true }).press('Enter')
      await large.getByText(text).first().waitFor()
      t.equal(await large.evaluate('document.documentElement.scrollWidth'), 390, name)
    }
    await large.context().close()
  })

  await t.test('the host that serves the page freezes → the page names it, and links to another one', async () => {
    await awaitHeadline(/^All \d hosts are up/)
    const frozen = cluster.processOf('host-1')!
    frozen.kill('SIGSTOP')
    await page.getByText('host-1 has not answered').waitFor()
    await page.getByRole('alert').getByRole('link', { name: 'host-2' }).waitFor()
    frozen.kill('SIGCONT')
    await page.getByRole('heading', { name: /^All \d hosts are up/ }).waitFor()
  })
})
