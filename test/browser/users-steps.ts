import { inject } from '../cluster/cluster-rig.ts'
import { type Steps, visit } from './browser-rig.ts'

export const usersSteps: Steps = {
  async healthy(t, { cluster, page }) {
    await t.test('the log → the lines of all hosts, searched by text and part', async t => {
      inject(cluster, 'host-2', 'data-0', { kind: 'throw', times: 1 })
      await visit(page, 'Log')
      await page.getByRole('searchbox', { name: 'Text' }).fill('an injected')
      await page.waitForResponse(/api\/v1\/log\?since=/)
      await page.waitForResponse(/api\/v1\/log\?since=/)
      await page.keyboard.type(' fault')
      await page.getByRole('searchbox', { name: 'Text' }).press('Enter')
      await page.getByRole('heading', { name: /^The latest error was on host-2 at .*: an actor crashed/ }).waitFor()
      await page.getByLabel('Part').selectOption('membership')
      await page.getByRole('heading', { name: 'No lines match.' }).waitFor()
      t.match(page.url(), /#\/log\?text=an\+injected\+fault&part=membership$/)
    })
  },

  async restricted(t, { writer, url }) {
    await t.test('a writer → only the pages that its role allows, without an error', async t => {
      await writer.getByText('shop, writer').waitFor()
      const links = await writer.getByRole('navigation', { name: 'Pages' }).getByRole('link').allInnerTexts()
      t.same(
        links.filter(name => ['Overview', 'Actors', 'Log', 'Users'].includes(name)),
        ['Overview']
      )
      await writer.goto(`${url}/console#/log`)
      await writer.getByText('This page is for operators').waitFor()
      t.equal(await writer.getByRole('alert').count(), 0)
    })
  }
}
