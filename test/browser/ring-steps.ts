import { randomBytes } from 'node:crypto'
import type { Page } from 'playwright-core'
import type { RingShown } from '../../ops/cluster/cluster.ts'
import type { Explanation } from '../../ops/keys/explain.ts'
import { CarillonProcess } from '../cluster/carillon-process.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'
import { type Steps, token, visit } from './browser-rig.ts'

const ringIn = (page: Page) => page.getByRole('region', { name: 'Ring', exact: true })

export const ringSteps: Steps = {
  async healthy(t, { page, api }) {
    await t.test('the ring → the keyboard names the owners of each partition, and a typed key is pointed at', async t => {
      await visit(page, 'Overview')
      const ring = ringIn(page)
      await ring.getByText('32 partitions have all their replicas').waitFor()
      await ring.getByText('host-1, host-2, host-3 share data with each other.').waitFor()
      const { owners } = (await (await api('GET', 'ring')).json()) as RingShown
      const pointsAt = (partition: number) =>
        ring.locator(`[aria-valuetext="Partition ${partition}: ${owners[partition]!.join(', ')}"]`).waitFor()
      await ring.getByRole('button', { name: 'By number' }).press('Enter')
      await ring.getByRole('slider').press('End')
      await pointsAt(31)
      await page.keyboard.press('ArrowLeft')
      await pointsAt(30)
      await ring.getByRole('button', { name: 'By owner' }).press('Enter')
      const { partition } = (await (await api('GET', 'explain/carts/alice')).json()) as Explanation
      await ring.getByLabel('In bucket').fill('carts')
      await ring.getByLabel('Locate a key').fill('alice')
      await ring.getByRole('link', { name: 'Open the key' }).waitFor()
      await pointsAt(partition)
      t.same(await ring.getByRole('link', { name: /^host-/ }).allInnerTexts(), owners[partition])
      await ring.getByLabel('In bucket').fill('no name')
      await ring.getByText('is not a valid bucket name').waitFor()
    })

    await t.test('a click on a heading → the hosts are sorted by it', async t => {
      const hosts = page.getByRole('region', { name: 'Hosts', exact: true })
      await hosts.getByRole('button', { name: 'Host', exact: true }).click()
      await hosts.locator('[aria-sort=ascending]').getByRole('button').click()
      await hosts.locator('[aria-sort=descending]').waitFor()
      t.same(await hosts.getByRole('rowheader').allInnerTexts(), ['host-3', 'host-2', 'host-1'])
    })

    await t.test('a repair → it is followed until it is complete', async () => {
      await visit(page, 'Moves and repair')
      await page.getByRole('button', { name: 'Repair now' }).click()
      await page.getByRole('dialog').getByRole('button', { name: 'Repair now' }).click()
      await page.getByText('The repair is complete').waitFor()
    })

    await t.test('a change of the ring → what a join would move, and a staged change, which is aborted', async t => {
      await visit(page, 'Moves and repair')
      await page.getByText('About 16 replicas of 96 would move to it').waitFor()
      await page.getByLabel('Plan a change').selectOption('A host’s weight changes')
      await page.getByRole('combobox', { name: 'Host', exact: true }).selectOption('host-2')
      await page.getByRole('button', { name: 'Show its effect' }).click()
      await page.getByRole('row', { name: /host-2 gets the weight 2/ }).waitFor()
      for (const name of ['The ring now', 'The ring after the plan']) await page.getByRole('slider', { name }).waitFor()
      await page.getByRole('group', { name: 'Data to move' }).getByText('0 B').waitFor()
      await page.getByRole('group', { name: 'Expected time' }).getByText('4 s').waitFor()
      await page.getByRole('button', { name: 'Abort the plan' }).click()
      await page.getByRole('dialog').getByText('Nothing has moved.').waitFor()
      await page.getByRole('dialog').getByRole('button', { name: 'Abort the plan' }).click()
      await page.getByText('No change is planned.').waitFor()
      t.equal(await page.getByRole('dialog').count(), 0)
    })

    await t.test('all hosts are up → a table says that each reaches every other one, and since when', async () => {
      await visit(page, 'Overview')
      const reach = page.getByRole('region', { name: 'Connectivity between hosts' })
      await reach.getByText('All hosts can reach each other.').waitFor()
      await reach.getByRole('row', { name: 'host-2 yes yes' }).waitFor()
      await reach.getByLabel('All connections of').selectOption('host-2')
      await reach.getByRole('row', { name: /^host-3 directly since \d\d:\d\d:\d\d open since/ }).waitFor()
    })
  },

  async restricted(t, { writer }) {
    await t.test('a writer types a key → its place in the writer’s own bucket, and a refusal for another bucket', async () => {
      await visit(writer, 'Overview')
      await writer.getByLabel('Locate a key').fill('eu-1')
      await ringIn(writer).getByRole('link', { name: 'Open the key' }).waitFor()
      await writer.getByLabel('In bucket').fill('salaries')
      await ringIn(writer).getByRole('alert').getByText('may not read').waitFor()
    })

    await t.test('a writer → neither repair nor a change of the ring is offered', async t => {
      await visit(writer, 'Moves and repair')
      t.ok(await writer.getByRole('button', { name: 'Repair now' }).isDisabled())
      t.equal(await writer.getByLabel('Plan a change').count(), 0)
    })
  },

  async frozen(t, { page }) {
    await t.test(
      'a host is frozen → the first sentence names it, and the list says since when, why, and what to do',
      async () => {
        await visit(page, 'Overview')
        await page.getByRole('heading', { name: 'host-3 is down, but every key can still be read and written.' }).waitFor()
        const item = page.getByRole('listitem').filter({ has: page.getByRole('heading', { name: 'host-3 is down' }) })
        await item.getByText(/since \d\d:\d\d:\d\d/).waitFor()
        await item
          .getByRole('list', { name: 'What to do' })
          .getByText(/^Start it again/)
          .waitFor()
        await item.getByText(/^\d+ effects?: /).click()
        await item.getByRole('listitem').getByText('lose their quorum if one more host fails').waitFor()
      }
    )

    await t.test('a host is frozen → the ring marks it, and counts the partitions that lack a replica', async () => {
      const ring = ringIn(page)
      await ring.getByText('32 partitions lack a replica').waitFor()
      await ring.getByRole('button', { name: 'host-3 is down' }).waitFor()
      await ring.getByRole('slider').press('Home')
      await ring.locator('[aria-valuetext*="host-3 (away)"]').waitFor()
    })

    await t.test('one of three hosts is down → its replacement is advised, and its removal is not offered', async t => {
      await visit(page, 'Moves and repair')
      await page.getByText('Too few hosts would remain without host-3').waitFor()
      await page.getByText('A new host cannot join until host-3 is back').waitFor()
      t.equal(await page.getByRole('button', { name: 'Remove host-3' }).count(), 0)
    })
  },

  async growing(t, { cluster, page, writer, api }) {
    const { httpPort, natsPort, routePort, monitorPort } = cluster.hosts.at(-1)!
    const flags = {
      name: 'host-4',
      data: temporaryDirectory(t),
      threads: 1,
      newcomers: 'wait',
      join: `127.0.0.1:${routePort}`,
      'http-port': httpPort + 1,
      'nats-port': natsPort + 1,
      'route-port': routePort + 1,
      'monitor-port': monitorPort + 1
    }
    const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`)
    await new CarillonProcess(t, ['host', ...words], { CARILLON_TOKEN: token }).says(/the host runs/)

    await t.test('a waiting host joins by a plan → the ring shows its moves while they run, and then its partitions', async t => {
      for (let key = 0; key < 100; key++) await api('PUT', `buckets/moved/keys/${key}`, randomBytes(6_000).toString('base64'))
      await visit(page, 'Overview')
      await page.getByRole('row', { name: /^host-4 spare / }).waitFor()
      await visit(page, 'Moves and repair')
      await page.getByText('would move to it: 17 % of the data').waitFor()
      await page.getByLabel('Its zone').selectOption('A new zone')
      await page.getByText('would move to it: 33 % of the data').waitFor()
      await page.getByLabel('Plan a change').selectOption('A waiting host joins')
      await page.getByRole('button', { name: 'Show its effect' }).click()
      await page
        .getByRole('group', { name: 'Data to move' })
        .getByText(/[KM]iB$/)
        .waitFor()
      await page
        .getByRole('figure')
        .filter({ hasText: 'After the plan' })
        .getByText(/host-4 shares? data/)
        .waitFor()
      // At this rate, the join stays unfinished for minutes.
      t.ok((await api('POST', 'plan/throttle', { bytes_per_second: 2_048 })).ok)
      await page.getByRole('button', { name: 'Commit the plan' }).click()
      await page.getByRole('dialog').getByRole('button', { name: 'Commit the plan' }).click()
      const progress = /^\d+ of \d+ moving replicas copied, [\d.]+ KiB so far/
      await page.getByRole('region', { name: 'Moving now' }).getByText(progress).waitFor()
      for (const each of [writer, page]) {
        await visit(each, 'Overview')
        await ringIn(each).getByText(progress).waitFor()
      }
      await page.getByText('on 4 hosts, including logs').waitFor()
      t.ok((await api('POST', 'plan/throttle', { bytes_per_second: 0 })).ok)
      await page.getByRole('row', { name: /^host-4 up / }).waitFor()
      await ringIn(page).getByRole('progressbar').waitFor({ state: 'detached' })
      await ringIn(page).getByRole('button', { name: 'host-4' }).waitFor()
    })
  }
}
