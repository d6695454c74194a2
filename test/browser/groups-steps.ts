import { connect } from '../../index.ts'
import { type Steps, token, visit } from './browser-rig.ts'

export const groupsSteps: Steps = {
  async healthy(t, { cluster, page, writer }) {
    await t.test(
      'groups and locks: a group is left behind → it shows by grant, and an operator resets and removes it',
      async t => {
        const store = await connect({ servers: cluster.servers, token, timeoutMs: 30_000 })
        t.teardown(() => store.close())
        const orders = store.bucket('orders')
        const { fence } = await store.lock('invoices', { ttl: 600 })
        for (const prefix of ['eu-', 'us&ü']) {
          const feed = orders.changes({ group: 'billing', prefix })
          await feed.ready()
          await feed.return()
        }
        await orders.set('us&ü-1', 1)
        await orders.delete('us&ü-1')

        await visit(writer, 'Groups and locks')
        await writer.getByText('billing of orders:eu-').waitFor()
        await writer.getByText('There are no locks to show.').waitFor()
        t.notMatch(await writer.getByRole('main').innerText(), /us&|Reset/)
        await writer.route(/api\/v1\/locks/, route => route.abort())
        await writer.getByText('Can’t read the locks').waitFor()
        t.equal(await writer.getByText('There are no locks').count(), 0, 'a list that cannot be read is not called empty')
        await writer.unrouteAll()
        await visit(writer, 'Overview')

        await visit(page, 'Groups and locks')
        await page.getByRole('row', { name: new RegExp(`invoices .*:${process.pid}:\\S+ ${fence} \\d+ s \\d+ min$`) }).waitFor()
        const row = page.getByRole('row', { name: 'billing of orders:us&ü' })
        const dialog = page.getByRole('dialog')
        await row.getByText('1 key', { exact: true }).waitFor()
        await row.getByRole('button', { name: 'Reset' }).click()
        await dialog.getByLabel('Continue from').selectOption('now')
        await dialog.getByRole('button', { name: 'Reset' }).click()
        await row.getByText('0 keys').waitFor()
        await row.getByRole('button', { name: 'Remove' }).click()
        await dialog.getByRole('button', { name: 'Remove' }).click()
        await row.waitFor({ state: 'detached' })
        t.same(
          (await store.admin('groups')).groups.map(({ prefix }) => prefix),
          ['eu-']
        )
      }
    )

    await t.test('groups: a consumer fails on a key → the key shows as text, and an operator skips it', async t => {
      const store = await connect({ servers: cluster.servers, token, timeoutMs: 30_000 })
      t.teardown(() => store.close())
      const [letters, key] = [store.bucket('letters'), '<b>a&b=?</b>']
      const feed = letters.changes({ group: 'mail' })
      await feed.ready()
      await letters.set(key, 1)
      await feed.next()
      await feed.return()

      await visit(page, 'Overview')
      await visit(page, 'Groups and locks')
      const group = page.getByRole('row', { name: /^mail of letters/ })
      await group.getByText('failing').waitFor()
      t.same(await group.getByRole('button').allInnerTexts(), ['Reset'])
      const row = page.getByRole('row', { name: key })
      await row.getByRole('link', { name: key }).waitFor()
      await row.getByRole('button', { name: 'Skip' }).click()
      await page.getByRole('dialog').getByRole('button', { name: 'Skip' }).click()
      await row.waitFor({ state: 'detached' })
      await group.getByText('no consumers').waitFor()
      await store.dropBucket('letters')
    })
  }
}
