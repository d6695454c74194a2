import { until } from '../../bench/targets/waiting.ts'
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

      const orders = store.withJobs('orders')
      const key = 'a&b +é'
      await orders.update(key, (_, jobs) => (jobs.set('mail', '<i>to</i>'), jobs.set('bill', null), 1))
      const stop = new AbortController()
      const mail = () => Promise.reject(new Error('no such mailbox <b>x</b>'))
      const worker = orders.work({ mail, bill: mail }, { attempts: 1, signal: stop.signal, onError: () => {} })
      await until('the jobs are parked', async () => (await orders.jobsOf(key)).every(({ state }) => state === 'parked'), 60_000)
      stop.abort()
      await worker
      await visit(page, 'Jobs')
      const cause = page.getByRole('row', { name: /^bill in orders.*<b>x<\/b>/ })
      await cause.getByRole('link', { name: key }).click()
      await page.getByRole('region', { name: 'Jobs of this key' }).getByText('"<i>to</i>"').waitFor()
      t.equal(await page.locator('pre.value').first().innerText(), '1')
      await visit(page, 'Overview')
      await page.getByRole('heading', { name: '2 jobs of orders are parked' }).waitFor()
      await page.getByRole('link', { name: 'Show the jobs' }).click()
      await cause.getByRole('button', { name: 'Cancel all' }).click()
      await page.getByRole('dialog').getByRole('button', { name: 'Cancel all' }).click()
      await cause.waitFor({ state: 'detached' })
      await page.getByText('1 job cancelled.').waitFor()
      for (const [row, name] of [
        [/^mail of .* parked .*no such mailbox/, 'Retry'],
        [/^mail of .* due /, 'Cancel job']
      ] as const) {
        await page.getByRole('row', { name: row }).getByRole('button', { name }).click()
        await page.getByRole('dialog').getByRole('button', { name }).click()
      }
      await page.getByRole('row', { name: /^orders 0 0 0 0 0/ }).waitFor()
      t.same(await orders.jobsOf(key), [])
    })
  }
}
