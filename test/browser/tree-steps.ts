import { inject } from '../cluster/cluster-rig.ts'
import { type Steps, visit } from './browser-rig.ts'

export const treeSteps: Steps = {
  async healthy(t, { cluster, page }) {
    await t.test('an actor crashes → the page names it, and the message on which it crashed', async () => {
      inject(cluster, 'host-2', 'data-0', { kind: 'throw', times: 2 })
      await visit(page, 'Actors')
      await page
        .getByRole('heading', { name: /^vnode-\d+ on host-2 crashes most: \d+ restarts?, last at .* on the message \w+/ })
        .waitFor()
      const crashed = page.getByRole('row').filter({ hasText: 'an injected fault' }).first()
      await crashed
        .getByRole('rowheader')
        .getByRole('link', { name: /^vnode/ })
        .click()
      await page.getByRole('heading', { name: 'Last crashes' }).waitFor()
      await page.getByRole('button', { name: 'Watch for 10 s' }).click()
      await page.getByRole('button', { name: /s more/ }).waitFor()
      await page.getByRole('button', { name: 'Suspend for 10 s' }).click()
      await page.getByRole('dialog').getByText('until others stand in for it').waitFor()
      await page.getByRole('dialog').getByRole('button', { name: 'Suspend for 10 s' }).click()
      await page.getByText('suspended', { exact: true }).waitFor()
      await page.getByRole('button', { name: 'Restart' }).click()
      await page.getByRole('dialog').getByRole('button', { name: 'Restart' }).click()
      await page.getByText('running', { exact: true }).waitFor()
    })
  }
}
