import { type Steps, visit } from './browser-rig.ts'

export const ringSteps: Steps = {
  async healthy(t, { page }) {
    await t.test('a change of the ring → what a join would move, and a staged change, which is aborted', async t => {
      await visit(page, 'Moves and repair')
      await page.getByText('About 24 replicas of 96 would move to it').waitFor()
      await page.getByLabel('Plan a change').selectOption('A host takes more or less')
      await page.getByRole('combobox', { name: 'Host', exact: true }).selectOption('host-2')
      await page.getByRole('button', { name: 'Show its effect' }).click()
      await page.getByRole('row', { name: /host-2 gets the weight 2/ }).waitFor()
      await page.getByRole('button', { name: 'Abort the plan' }).click()
      await page.getByRole('dialog').getByText('Nothing has moved.').waitFor()
      await page.getByRole('dialog').getByRole('button', { name: 'Abort the plan' }).click()
      await page.getByText('No change is planned.').waitFor()
      t.equal(await page.getByRole('dialog').count(), 0)
    })

    await t.test('all hosts are up → a table says that each reaches every other one, and since when', async () => {
      await visit(page, 'Overview')
      const reach = page.getByRole('region', { name: 'Who reaches whom' })
      await reach.getByText('Every host reaches every other one.').waitFor()
      await reach.getByRole('row', { name: 'host-2 yes yes' }).waitFor()
      await reach.getByLabel('All connections of').selectOption('host-2')
      await reach.getByRole('row', { name: /^host-3 directly since \d\d:\d\d:\d\d open since/ }).waitFor()
    })
  },

  async restricted(t, { writer }) {
    await t.test('a writer → neither repair nor a change of the ring is offered', async t => {
      await visit(writer, 'Moves and repair')
      t.ok(await writer.getByRole('button', { name: 'Repair now' }).isDisabled())
      t.equal(await writer.getByLabel('Plan a change').count(), 0)
    })
  },

  async frozen(t, { page }) {
    await t.test('a host is frozen → the first sentence names it, and the list says since when, why, and what to do', async () => {
      await visit(page, 'Overview')
      await page.getByRole('heading', { name: 'host-3 is down, but every key can still be read and written.' }).waitFor()
      const item = page.getByRole('listitem').filter({ has: page.getByRole('heading', { name: 'host-3 is down' }) })
      await item.getByText(/since \d\d:\d\d:\d\d/).waitFor()
      await item.getByText(/Next: Start it again/).waitFor()
    })
  }
}
