import { type Steps, token, visit } from './browser-rig.ts'

export const bucketsSteps: Steps = {
  async healthy(t, { cluster, page }) {
    await t.test('a key has two values → the page says why; one is kept, with the context of both', async t => {
      for (const [host, value] of [
        [0, '["milk",12345678901234567890]'],
        [1, '["bread"]']
      ] as const) {
        const url = `http://127.0.0.1:${cluster.hosts[host]!.httpPort}/api/v1/store/cart`
        const headers = {
          'content-type': 'application/json',
          authorization: `Bearer ${token}`,
          'carillon-client': 'shopping list'
        }
        t.equal((await fetch(url, { method: 'PUT', headers, body: `{"value":${value}}` })).status, 201)
      }
      await visit(page, 'Data')
      await page.getByRole('link', { name: 'cart' }).click()
      await page.getByText('This key has 2 values, because').waitFor()
      const milk = page.getByRole('region', { name: /^Value/ }).filter({ hasText: 'milk' })
      await milk.getByText('12345678901234567890').waitFor()
      await milk.getByRole('button', { name: 'Keep this one' }).press('Enter')
      await page.getByRole('dialog').press('Escape')
      await milk.locator('button:focus').press('Enter')
      await page.getByRole('dialog').waitFor()
      // Clicks the button before the page learns that the dialog has ended.
      await page.evaluate('document.querySelector("dialog").close(); document.activeElement.click()')
      await page.getByRole('dialog').getByText('replaces the other one').waitFor()
      await page.getByRole('dialog').getByRole('button', { name: 'Keep this one' }).click()
      const path = `http://127.0.0.1:${cluster.hosts[1]!.httpPort}/api/v1/buckets/default/keys/note`
      const typed = { authorization: `Bearer ${token}`, 'content-type': 'text/plain' }
      t.equal((await fetch(`${path}?ttl=3600`, { method: 'PUT', headers: typed, body: 'until noon' })).status, 201)
      await page.getByRole('button', { name: 'Edit' }).click()
      await page.getByRole('textbox', { name: 'New value' }).fill('["milk", 12345678901234567890, "<b>"]')
      await page.getByRole('button', { name: 'Store' }).click()
      await page.getByRole('dialog').getByRole('button', { name: 'Store' }).click()
      await page.getByText('"<b>"').waitFor()
      await page.getByText('All replicas agree.').waitFor()
      const url = `http://127.0.0.1:${cluster.hosts[2]!.httpPort}/api/v1/buckets/default/keys/cart`
      const stored = await fetch(url, { headers: { authorization: `Bearer ${token}` } })
      t.equal(await stored.text(), '["milk",12345678901234567890,"<b>"]')
      await page.getByLabel('Key, or its beginning').fill('note')
      await page.getByRole('button', { name: 'Open this key' }).click()
      await page.getByText(/, expires in (?:59 min|1 h)/).waitFor()
      await page.getByRole('button', { name: 'Edit' }).click()
      await page.getByRole('textbox', { name: 'New value' }).fill('until one')
      await page.getByRole('button', { name: 'Store' }).click()
      await page.getByRole('dialog').getByRole('button', { name: 'Store' }).click()
      await page.getByText('until one').waitFor()
      const edited = await fetch(path, { headers: typed })
      const leftSeconds = Number(edited.headers.get('carillon-ttl'))
      t.ok(leftSeconds > 3_000 && leftSeconds <= 3_600, `an edited value keeps its time to live: ${leftSeconds} s`)
    })
  },

  async restricted(t, { writer, url }) {
    await t.test('a writer → the keys that its grants cover, and no way to change what it may only read', async t => {
      await visit(writer, 'Data')
      await writer.getByText('1 key in bucket orders that begin with eu-').waitFor()
      await writer.getByRole('link', { name: 'eu-1' }).click()
      await writer.getByRole('button', { name: 'Edit' }).waitFor()
      await writer.goto(`${url}/console#/data?bucket=prices&key=${Buffer.from('tea').toString('base64url')}`)
      await writer.getByText('in bucket prices').waitFor()
      await writer.getByText('7', { exact: true }).waitFor()
      t.equal(await writer.getByRole('button', { name: /Edit|Delete/ }).count(), 0)
    })
  }
}
