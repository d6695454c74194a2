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
      await page.getByRole('region', { name: 'Disk' }).getByText('Host’s files').waitFor()
      t.notMatch(await page.getByRole('main').innerText(), /zone|weight|replica/i)
      await page.getByRole('link', { name: 'Show its process' }).click()
      t.notMatch(await page.getByRole('region', { name: 'About' }).innerText(), /zone|weight|replica/i)

      const { fence } = await store.lock('report', { ttl: 600 })
      await visit(page, 'Groups and locks')
      await page.getByRole('row', { name: new RegExp(`^report .* ${fence} `) }).waitFor()

      const orders = store.withJobs('orders')
      const key = 'a&b +é'
      await orders.update(key, (_, jobs) => (jobs.set('mail', '<i>to</i>'), 1))
      for (let at = 0; at < 30; at++) await orders.update(`b-${at}`, (_, jobs) => (jobs.set('bill', null), 1))
      const stop = new AbortController()
      const mail = () => Promise.reject(new Error('no such mailbox <b>x</b>'))
      let bills = 0
      const bill = () => Promise.reject(new Error(++bills <= 4 ? 'no <b>card</b>' : `request ${bills} failed`))
      const worker = orders.work({ mail, bill }, { attempts: 1, signal: stop.signal, onError: () => {} })
      await until('the jobs are parked', async () => (await store.admin('jobs')).buckets[0]?.parked === 31, 60_000)
      stop.abort()
      await worker
      await visit(page, 'Jobs')
      await page.getByRole('button', { name: 'Next page' }).click()
      await page.getByText('26 to 31 of 31 jobs').waitFor()
      await page.getByRole('status').locator('pre', { hasText: 'carillon jobs retry --all --bucket orders' }).waitFor()
      await page.getByLabel('Filter by name').fill('MAILBOX')
      await page.getByRole('button', { name: 'Next page' }).waitFor({ state: 'detached' })
      await page.getByRole('link', { name: key }).click()
      const [ofKey, dialog] = [page.getByRole('region', { name: 'Jobs of this key' }), page.getByRole('dialog')]
      await ofKey.getByText('"<i>to</i>"').waitFor()
      t.equal(await page.locator('pre.value').first().innerText(), '1')
      for (const place of [ofKey, dialog]) await place.getByRole('button', { name: 'Retry' }).click()
      await ofKey.getByText('due', { exact: true }).waitFor()
      await visit(page, 'Overview')
      await page.getByRole('heading', { name: '30 jobs of orders are parked' }).waitFor()
      await page.getByRole('link', { name: 'Show the jobs' }).click()
      const failure = page.getByRole('row', { name: /^bill in orders/ })
      for (const text of ['4 × no <b>card</b>', '24 with other errors']) await failure.getByText(text).waitFor()
      await failure.getByRole('button', { name: 'Cancel 30 jobs' }).click()
      await dialog.getByLabel('Error').selectOption('no <b>card</b>')
      t.same(await dialog.getByRole('button').allInnerTexts(), ['Cancel 4 jobs', 'Keep the jobs'])
      await dialog.getByRole('button', { name: 'Cancel' }).click()
      for (const place of [failure, dialog]) await place.getByRole('button', { name: 'Cancel 26 jobs' }).click()
      await failure.waitFor({ state: 'detached' })
      await page.getByText('26 jobs cancelled.').waitFor()
      for (const place of [page.getByRole('row', { name: /^mail of .* due / }), dialog])
        await place.getByRole('button', { name: 'Cancel job' }).click()
      await page.getByRole('row', { name: /^orders 0 0 0 0 0/ }).waitFor()
      t.same(await orders.jobsOf(key), [])
    })
  }
}
