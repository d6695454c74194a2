import type { ActorDescription } from '../../runtime/actor.ts'
import { inject } from '../cluster/cluster-rig.ts'
import { type Steps, visit } from './browser-rig.ts'

export const treeSteps: Steps = {
  async healthy(t, { cluster, page, api }) {
    const crashes = page.getByRole('region', { name: 'Crashes' }).getByRole('listitem')

    await t.test('the tree of a host → threads, supervisors and folded vnodes, which the keyboard reaches', async t => {
      await visit(page, 'Actors')
      await page.getByRole('link', { name: /^host-3 \d+ actors/ }).press('Enter')
      const tree = page.getByRole('list', { name: 'Actors of host-3' })
      await tree.getByRole('link', { name: 'gossip-agent' }).waitFor()
      await tree.getByText('rest-for-one').first().waitFor()
      const dots = tree.getByRole('toolbar', { name: /^\d+ vnodes$/ }).first()
      const second = await dots.getByRole('link').nth(1).getAttribute('aria-label')
      t.equal(await dots.locator('[tabindex="0"]').count(), 1, 'one stop of the Tab key')
      await dots.getByRole('link').first().press('ArrowRight')
      await page.keyboard.press('Enter')
      await page.getByRole('heading', { name: `.${second} on host-3` }).waitFor()
    })

    await t.test('an actor crashes → the page names it, the message, the reason and its supervisor', async t => {
      inject(cluster, 'host-2', 'data-0', { kind: 'throw', times: 2 })
      await visit(page, 'Actors')
      // Repair reads records too, but not soon.
      for (let key = 0; key < 24; key++) await api('GET', `buckets/default/keys/absent-${key}?r=3`)
      await page
        .getByRole('heading', { name: /^vnode-\d+ on host-2 crashed on the message .* the supervisor vnodes restarted it/ })
        .waitFor()
      await page
        .getByRole('list', { name: 'Actors of host-2' })
        .getByRole('img', { name: /restart/ })
        .first()
        .waitFor()
      await crashes
        .filter({ hasText: 'an injected fault' })
        .getByRole('link', { name: /^vnode/ })
        .first()
        .click()
      await page.getByRole('region', { name: 'Last crashes' }).locator('summary').first().click()
      await page.setViewportSize({ width: 390, height: 844 })
      t.equal(await page.evaluate('document.documentElement.scrollWidth'), 390, 'the stack fits a phone')
      await page.setViewportSize({ width: 1_280, height: 900 })
      await page.getByRole('button', { name: 'Watch for 10 s' }).click()
      await page.getByRole('button', { name: /s more/ }).waitFor()
      await page.getByRole('button', { name: 'Suspend for 10 s' }).click()
      await page.getByRole('dialog').getByText('until fallbacks take over').waitFor()
      await page.getByRole('dialog').getByRole('button', { name: 'Suspend for 10 s' }).click()
      await page.getByText('suspended', { exact: true }).waitFor()
      await page.getByRole('button', { name: 'Restart' }).click()
      await page.getByRole('dialog').getByRole('button', { name: 'Restart' }).click()
      await page.getByText('running', { exact: true }).waitFor()
    })
  },

  async frozen(t, { page }) {
    await t.test('a host is down → its tree gives way to who hands its writes over', async () => {
      await visit(page, 'Actors')
      await page.getByRole('link', { name: 'host-3 down' }).click()
      await page.getByText('The handoff workers of 2 other hosts').waitFor()
    })
  },

  async thawed(t, { page, api, cluster }) {
    const crashes = page.getByRole('region', { name: 'Crashes' }).getByRole('listitem')

    await t.test('the nats-server of a host is killed → it counts as a crash, which its host has repaired', async () => {
      const { tree } = (await (await api('GET', 'actors?host=host-2')).json()) as { readonly tree: ActorDescription }
      process.kill(tree.children.find(({ name }) => name === 'nats-server')!.summary!['pid'] as number, 'SIGKILL')
      await visit(page, 'Actors')
      await crashes.filter({ hasText: /nats-server.*killed by SIGKILL.*restarted by its host.*running now/ }).waitFor()
    })

    await t.test('the system thread dies → the page says who restarted it, and who took over its handoff work', async () => {
      inject(cluster, 'host-2', 'system', { kind: 'exit' })
      await crashes.filter({ hasText: /exited with code 7.*supervisor threads.*work-keeper took over.*2 of 2 hosts/ }).waitFor()
      await visit(page, 'Overview')
      await page.getByRole('heading', { name: 'All 3 hosts are up' }).waitFor()
    })
  }
}
