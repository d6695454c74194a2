import { openStore } from '../../index.ts'
import { CarillonProcess } from '../cluster/carillon-process.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'
import { type Steps, visit } from './browser-rig.ts'

export const embeddedSteps: Steps = {
  async healthy(t, { open }) {
    await t.test('a shared store, empty and then in use → buckets, groups and disk, and no zones or weights', async t => {
      const data = temporaryDirectory(t)
      const store = await openStore({ data, shared: true })
      t.teardown(() => store.close())
      const command = new CarillonProcess(t, ['console', '--data', data])
      await command.says(/#token=.*\n/)
      const page = await open(command.out.trim())
      t.teardown(() => page.context().close())
      await page.getByText('There are no buckets yet.').waitFor()
      await page.getByText('There are no groups to show.').waitFor()

      const users = store.bucket('users')
      await users.configure({ ttl: 7_200 })
      const feed = users.changes({ group: 'mail' })
      await feed.ready()
      await feed.return()
      await users.set('alice', 1)
      await page.reload()
      await page.getByRole('row', { name: /^users plain .* 2 h$/ }).waitFor()
      await page.getByRole('row', { name: /^mail of users/ }).waitFor()
      await page.getByRole('region', { name: 'Disk' }).getByText('Own files').waitFor()
      t.notMatch(await page.getByRole('main').innerText(), /zone|weight|replica/i)
      await page.getByRole('link', { name: 'Show its process' }).click()
      t.notMatch(await page.getByRole('region', { name: 'About' }).innerText(), /zone|weight|replica/i)

      const { fence } = await store.lock('report', { ttl: 600 })
      await visit(page, 'Groups and locks')
      await page.getByRole('row', { name: new RegExp(`^report .* ${fence} `) }).waitFor()
    })
  }
}
