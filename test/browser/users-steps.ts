import type { Locator, Page } from 'playwright-core'
import { inject } from '../cluster/cluster-rig.ts'
import { fits } from '../patterns.ts'
import { logIn, type Steps, token, visit } from './browser-rig.ts'

/** Opens the dialog of an action in a user's row. */
async function begin(page: Page, user: string, action: string): Promise<Locator> {
  const row = page.getByRole('row').filter({ has: page.getByRole('rowheader', { name: user }) })
  await row.getByRole('button', { name: action }).click()
  return page.getByRole('dialog')
}

async function confirm(dialog: Locator, action: string): Promise<void> {
  await dialog.getByRole('button', { name: action }).click()
  await dialog.waitFor({ state: 'detached' })
}

/** What a token allows, or the status of its refusal. */
async function accessOf(url: string, secret: string): Promise<unknown> {
  const reply = await fetch(`${url}/api/v1/access`, { headers: { authorization: `Bearer ${secret}` } })
  return reply.ok ? reply.json() : reply.status
}

export const usersSteps: Steps = {
  async healthy(t, { cluster, page, url, open, api }) {
    await t.test('the log → the lines of all hosts, searched by text and part', async t => {
      inject(cluster, 'host-2', 'data-0', { kind: 'throw', times: 1 })
      await visit(page, 'Log')
      await page.getByRole('searchbox', { name: 'Text' }).fill('an injected')
      await page.waitForResponse(/api\/v1\/log\?since=/)
      await page.waitForResponse(/api\/v1\/log\?since=/)
      await page.keyboard.type(' fault')
      await page.getByRole('searchbox', { name: 'Text' }).press('Enter')
      await page.getByRole('heading', { name: /^The latest error, reported by host-2 at .*: an actor crashed/ }).waitFor()
      await page.getByLabel('Part').selectOption('membership')
      await page.getByRole('heading', { name: 'No lines match.' }).waitFor()
      t.match(page.url(), /#\/log\?text=an\+injected\+fault&part=membership$/)
    })

    await t.test('a user is added, granted, changed, rotated and removed → each takes effect; a token is shown once', async t => {
      await visit(page, 'Users')
      await page.getByRole('button', { name: 'Add a user' }).click()
      const dialog = page.getByRole('dialog')
      await dialog.getByLabel('Name').fill('till')
      await dialog.getByRole('combobox', { name: 'Role' }).selectOption('writer')
      await dialog.getByLabel('Keys that it may use').fill('sales:eu-*')
      await dialog.getByLabel('Name').press('Enter')
      await dialog.getByRole('alert').getByText('a prefix is not a pattern').waitFor()
      await dialog.getByLabel('Keys that it may use').fill('sales:eu-')
      await confirm(dialog, 'Add a user')
      const first = await page.getByLabel('Token of till').inputValue()
      t.same(await accessOf(url, first), { user: 'till', role: 'writer', reads: ['sales:eu-'], writes: ['sales:eu-'] })
      await visit(page, 'Log')
      await page.getByRole('search').waitFor()
      await visit(page, 'Users')
      await (await begin(page, 'till', 'Grant')).getByLabel('Keys that it may only read').fill('taxes')
      t.equal(await page.getByLabel('Token of till').count(), 0)
      await confirm(dialog, 'Grant')
      await page.getByRole('cell').getByText('taxes (read only)').waitFor()
      await confirm(await begin(page, 'till', 'Revoke'), 'Revoke')
      t.same(await accessOf(url, first), { user: 'till', role: 'writer', reads: ['taxes'], writes: [] })
      await (await begin(page, 'till', 'Change')).getByRole('combobox', { name: 'Role' }).selectOption('admin')
      await dialog.getByLabel('Expires').fill('30d')
      await confirm(dialog, 'Change')
      await page.getByRole('row', { name: /^till admin .* \d{4}-\d\d-\d\d / }).waitFor()

      const own = await logIn(await open(`${url}/console#/users`), first)
      await confirm(await begin(own, 'till', 'Rotate'), 'Rotate')
      const second = await own.getByLabel('Token of till').inputValue()
      t.equal(await accessOf(url, first), 401)
      fits(t, await accessOf(url, second), { role: 'admin' })
      await own.getByText('till, admin').waitFor()

      await (await begin(page, 'till', 'Remove')).locator('button:focus', { hasText: 'Cancel' }).waitFor()
      await confirm(dialog, 'Remove')
      t.equal(await accessOf(url, second), 401)
      await own.getByText('The host refused this token.').waitFor()
      await own.context().close()
      t.notMatch(await (await api('GET', 'users')).text(), /till/)
    })

    await t.test(
      'the API page of a secured cluster → it asks for a token, and sends it with the requests that one tries',
      async () => {
        const docs = await open(`${url}/docs`)
        // The page draws all routes at once, which takes long on a busy machine.
        docs.setDefaultTimeout(90_000)
        await docs.getByLabel('Token of the cluster').fill(token)
        await docs.keyboard.press('Enter')
        const route = docs.locator('.opblock', { hasText: 'What the credentials of this request allow' })
        for (const button of ['.opblock-summary-control', '.try-out__btn', '.execute'])
          await route.locator(button).dispatchEvent('click')
        await route.locator('.live-responses-table', { hasText: '"admin"' }).waitFor({ state: 'attached' })
        await docs.context().close()
      }
    )
  },

  async restricted(t, { writer, url }) {
    await t.test('a writer → only the pages that its role allows, without an error', async t => {
      await writer.getByText('shop, writer').waitFor()
      const links = await writer.getByRole('navigation', { name: 'Pages' }).getByRole('link').allInnerTexts()
      t.same(
        links.filter(name => ['Overview', 'Actors', 'Log', 'Users'].includes(name)),
        ['Overview']
      )
      await writer.goto(`${url}/console#/users`)
      await writer.getByText('This page is for admins').waitFor()
      await writer.goto(`${url}/console#/log`)
      await writer.getByText('This page is for operators').waitFor()
      t.equal(await writer.getByRole('alert').count(), 0)
    })
  },

  async frozen(t, { page, url }) {
    await t.test('a host is frozen → a new user is told that it has not confirmed, and the log has one warning', async () => {
      await visit(page, 'Users')
      await page.getByRole('button', { name: 'Add a user' }).click()
      await page.getByRole('dialog').getByLabel('Name').fill('late')
      await confirm(page.getByRole('dialog'), 'Add a user')
      await page.getByText('host-3 did not confirm this').waitFor()
      await page.getByRole('button', { name: 'Hide it' }).click()
      await page.goto(`${url}/console#/log?level=warn&part=membership`)
      await page
        .getByText(/host-3 is down · also logged by host-[12]/)
        .first()
        .waitFor()
    })
  },

  async thawed(t, { page, url }) {
    await t.test('the host answers again → the log says so', async () => {
      await page.goto(`${url}/console#/log?part=membership`)
      await page.getByText('host-3 is back').first().waitFor()
    })
  }
}
