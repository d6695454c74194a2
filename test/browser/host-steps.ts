import { type Steps, token, visit } from './browser-rig.ts'

export const hostSteps: Steps = {
  async healthy(t, { page, url }) {
    await t.test('the disks → the page says whether they last the night', async () => {
      await visit(page, 'Load')
      await page.getByRole('heading', { name: /^The (?:disks? .*|fullest disk, of host-\d, is \d+ % full)/ }).waitFor()
      await page.getByRole('figure').filter({ hasText: 'Requests' }).first().locator('canvas').waitFor()
    })

    await t.test('requests of a client → the page names it, with its share of the load', async () => {
      const headers = { authorization: `Bearer ${token}`, 'carillon-client': 'shopping list' }
      for (let at = 0; at < 20; at++) await (await fetch(`${url}/api/v1/buckets/default/keys/cart`, { headers })).arrayBuffer()
      const clients = page.getByRole('region', { name: 'Clients' })
      await clients.getByText(/causes \d+ % of the load|is the only client/).waitFor()
      await clients.getByRole('row', { name: /^shopping list/ }).waitFor()
      await page.getByRole('region', { name: 'Keys' }).getByRole('link', { name: 'cart' }).waitFor()
    })
  },

  async restricted(t, { writer }) {
    await t.test('a writer → the charts of the load', async () => {
      await visit(writer, 'Load')
      await writer.getByRole('figure').first().waitFor()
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
