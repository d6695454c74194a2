import type { Page } from 'playwright-core'
import { logIn, type Steps, token, visit } from './browser-rig.ts'

const tile = (page: Page, name: string) => page.getByRole('group', { name, exact: true }).locator('strong')
const region = (page: Page, name: string) => page.getByRole('region', { name, exact: true })
const chart = (page: Page, name: string) => page.getByRole('figure', { name, exact: true })

export const hostSteps: Steps = {
  async healthy(t, { page, url }) {
    await t.test('the overview → tiles with the figures of the cluster', async () => {
      await visit(page, 'Overview')
      for (const [name, value] of [
        ['Requests', /^[\d.,]+\/s$/],
        ['Latency, p99', /^(?:[\d.,]+ m?s|–)$/],
        ['Errors', /^[\d.,]+\/s$/],
        ['Keys', /^(?:≥ )?[1-9]/],
        ['Files', /^[\d.]+ [KMG]iB$/]
      ] as const)
        await tile(page, name).filter({ hasText: value }).waitFor()
    })

    await t.test('the charts → a line for each host, earlier values by pointer and by keys, and a time range', async t => {
      await visit(page, 'Load')
      const memory = chart(page, 'Memory')
      for (const host of ['host-1', 'host-2', 'host-3']) await memory.getByText(new RegExp(`^${host} [\\d.]+ [MG]iB$`)).waitFor()
      await page.getByRole('button', { name: '60 min' }).click()
      await memory.locator('.u-over').hover()
      t.ok(Number(await memory.getByRole('slider').getAttribute('aria-valuemax')) < 180, 'the axis covers only the history')
      await chart(page, 'Requests').locator('time').waitFor()
      await page.getByRole('heading', { level: 1 }).hover()
      await memory.locator('time').waitFor({ state: 'detached' })
      await memory.getByRole('slider').press('ArrowLeft')
      await memory.locator('time').waitFor()
    })

    await t.test('the disks → when they will be full, own files apart from others, sorted on request', async t => {
      const disks = region(page, 'Disks')
      await disks
        .getByRole('heading', { name: /^(?:No disk will be full|The disk .*|The fullest disk, on host-\d, is \d+ % full)/ })
        .waitFor()
      await disks
        .getByRole('row', { name: /^host-3 .*% [\d.]+ .iB [\d.]+ .iB [\d.]+ .iB No forecast yet: needs 10 min/ })
        .waitFor()
      await disks.getByRole('button', { name: 'Host', exact: true }).dblclick()
      await disks.locator('[aria-sort=descending]').waitFor()
      t.same(await disks.getByRole('rowheader').allInnerTexts(), ['host-3', 'host-2', 'host-1'])
    })

    await t.test('requests of a client → the page names it, with its share of the load', async () => {
      const headers = { authorization: `Bearer ${token}`, 'carillon-client': 'shopping list' }
      for (let at = 0; at < 20; at++) await (await fetch(`${url}/api/v1/buckets/default/keys/cart`, { headers })).arrayBuffer()
      const clients = page.getByRole('region', { name: 'Clients' })
      await clients.getByText(/caused \d+ % of the load|was the only client/).waitFor()
      await clients.getByRole('row', { name: /^shopping list/ }).waitFor()
      await page.getByRole('region', { name: 'Keys' }).getByRole('link', { name: 'cart' }).waitFor()
    })

    await t.test('the page of a host → its state, figures, work and log; it compacts, and leads to a plan', async t => {
      await region(page, 'Disks').getByRole('link', { name: 'host-2' }).click()
      await page.getByRole('heading', { name: 'host-2 up', exact: true }).waitFor()
      await tile(page, 'Uptime')
        .filter({ hasText: /^\d+ (?:s|min)$/ })
        .waitFor()
      await tile(page, 'Memory')
        .filter({ hasText: /[MG]iB/ })
        .waitFor()
      await region(page, 'About')
        .getByText(/^\d+\.\d+\.\d+/)
        .waitFor()
      await region(page, 'Background work')
        .getByRole('row', { name: /^hand off hints to host-1/ })
        .waitFor()
      await region(page, 'Its log').getByRole('listitem').first().waitFor()
      await page.getByRole('button', { name: 'Compact' }).click()
      await page.getByRole('dialog').getByRole('button', { name: 'Compact' }).click()
      await page.getByText(/^Compacted: .* before, .* after\.$/).waitFor()
      await page.setViewportSize({ width: 390, height: 844 })
      t.equal(await page.evaluate('document.documentElement.scrollWidth'), 390)
      await page.setViewportSize({ width: 1_280, height: 900 })
      await page.getByRole('link', { name: 'Let it leave' }).click()
      t.equal(await page.getByRole('combobox', { name: 'Host', exact: true }).inputValue(), 'host-2')
      await page.goto(`${url}/console#/host?name=host-9`)
      await page.getByText('The cluster has no host “host-9”.').waitFor()
    })
  },

  async restricted(t, { writer }) {
    await t.test('a writer → tiles, charts and the page of a host, without keys, log or actions', async t => {
      await visit(writer, 'Overview')
      await tile(writer, 'Requests').waitFor()
      t.equal(await tile(writer, 'Keys').count(), 0)
      await visit(writer, 'Load')
      await region(writer, 'Disks').getByRole('link', { name: 'host-2' }).click()
      await region(writer, 'Background work').getByRole('table').waitFor()
      await chart(writer, 'Requests').locator('canvas').waitFor()
      t.ok(await writer.getByRole('button', { name: 'Compact' }).isDisabled())
      t.equal(
        await region(writer, 'Its log')
          .or(writer.getByRole('link', { name: 'Let it leave' }))
          .count(),
        0
      )
    })
  },

  async frozen(t, { page, url, open }) {
    await t.test('the page of a frozen host → what to do, and what the others logged about it', async t => {
      await page.goto(`${url}/console#/host?name=host-3`)
      await page.getByRole('heading', { name: 'host-3 down', exact: true }).waitFor()
      await region(page, 'Needs attention').getByRole('heading', { name: 'host-3 is down' }).waitFor()
      await region(page, 'What other hosts logged about it').getByRole('listitem').first().waitFor()
      t.equal(await tile(page, 'Uptime').count(), 0)
    })

    await t.test('a host is down → the open page keeps its curves, and a new one says that they are missing', async () => {
      await chart(page, 'Memory')
        .getByText(/^resident [\d.]+ [MG]iB$/)
        .waitFor()
      await visit(page, 'Load')
      await page.getByText('this page loaded earlier from host-3 (until').waitFor()
      await chart(page, 'Memory')
        .getByText(/^host-3/)
        .waitFor()
      const late = await logIn(await open(`${url}/console#/load`), token)
      await late.getByText('The charts have no data for host-3').waitFor()
      await late.context().close()
    })
  },

  async thawed(t, { page }) {
    await t.test('a put met the frozen host → it is among the slow requests, with the replica that did not answer', async () => {
      await visit(page, 'Load')
      const request = page.getByRole('listitem').filter({ hasText: 'put late' })
      await request.getByText('put late').click()
      await request.getByText(/write on host-3 (no answer|not asked)/).waitFor()
    })
  }
}
