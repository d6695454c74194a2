import { readFile } from 'node:fs/promises'
import type { Page } from 'playwright-core'
import { fits } from '../patterns.ts'
import { type Steps, token, visit } from './browser-rig.ts'

const markup = '<img src=x onerror=alert(1)>'

async function confirm(page: Page, name: string, typed?: string): Promise<void> {
  await page.getByRole('button', { name, exact: true }).click()
  if (typed !== undefined) await page.getByRole('dialog').getByRole('textbox').fill(typed)
  await page.getByRole('dialog').getByRole('button', { name, exact: true }).click()
}

async function openBucket(page: Page, bucket: string): Promise<void> {
  await visit(page, 'Data')
  await page.getByRole('link', { name: bucket, exact: true }).click()
}

async function openKey(page: Page, key: string): Promise<void> {
  await page.getByLabel('Key or prefix').fill(key)
  await page.getByRole('button', { name: 'Open this key' }).click()
  await page.getByRole('heading', { name: key, exact: true }).waitFor()
}

export const bucketsSteps: Steps = {
  async healthy(t, { cluster, page, url, api }) {
    const read = async (path: string): Promise<unknown> => (await api('GET', `buckets/${path}`)).json()

    await t.test('a key has two values → the page says why; one is kept, with the context of both', async t => {
      for (const [host, value] of [
        [0, '["milk",12345678901234567890]'],
        [1, '["bread"]']
      ] as const) {
        const url = `http://127.0.0.1:${cluster.hosts[host]!.httpPort}/api/v1/store/cart?w=3`
        const headers = {
          'content-type': 'application/json',
          authorization: `Bearer ${token}`,
          'carillon-client': 'shopping list'
        }
        t.equal((await fetch(url, { method: 'PUT', headers, body: `{"value":${value}}` })).status, 201)
      }
      await page.goto(`${url}/console#/data?bucket=default`)
      await page
        .getByRole('row', { name: /^cart 2 values \["bread"\] 9 B/ })
        .getByRole('link')
        .click()
      await page.getByText('This key has 2 values (siblings), because').waitFor()
      const milk = page.getByRole('region', { name: /^Value/ }).filter({ hasText: 'milk' })
      await milk.getByText(/^Written through host-\d at .*\d\d:\d\d:\d\d\.\d{3}$/).waitFor()
      await milk.getByText('Compared with value 1: 2 lines added, 1 removed.').waitFor()
      t.same(await milk.locator('ins').allTextContents(), ['  "milk",\n', '  12345678901234567890\n'])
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
      const third = `http://127.0.0.1:${cluster.hosts[2]!.httpPort}/api/v1/buckets/default/keys/cart`
      const stored = await fetch(third, { headers: { authorization: `Bearer ${token}` } })
      t.equal(await stored.text(), '["milk",12345678901234567890,"<b>"]')
      await page.getByLabel('Key or prefix').fill('note')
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

    await t.test(
      'bytes under a key that looks like markup → listed as text with their expiry, and downloaded unchanged',
      async t => {
        const bytes = Buffer.from([0x89, 0x50, 0, 0xff])
        const headers = { authorization: `Bearer ${token}`, 'content-type': 'image/png' }
        await fetch(`${url}/api/v1/buckets/default/keys/${encodeURIComponent(markup)}?ttl=9000&w=3`, {
          method: 'PUT',
          headers,
          body: bytes
        })
        await page.getByRole('link', { name: 'default', exact: true }).click()
        await page
          .getByRole('row', { name: `${markup} image/png 4 B 2 h` })
          .getByRole('link')
          .click()
        const [download] = await Promise.all([
          page.waitForEvent('download'),
          page.getByRole('button', { name: 'Download' }).click()
        ])
        t.same(await readFile(await download.path()), bytes)
        t.equal(await page.locator('main img').count(), 0)
      }
    )

    await t.test('a value and a counter expire while their page is open → a change is refused, and they stay away', async t => {
      await api('PUT', 'buckets/tries', { type: 'counter' })
      await api('PUT', 'buckets/default/keys/pin?ttl=3600', 1234)
      await api('POST', 'buckets/tries/keys/pin?ttl=3600', { increment: 1 })
      for (const bucket of ['tries', 'default']) {
        await page.goto(`${url}/console#/data?bucket=${bucket}&key=pin&encoding=text`)
        const button = page.getByRole('button', { name: bucket === 'tries' ? 'Increment' : 'Edit' })
        await button.waitFor()
        await api('PATCH', `buckets/${bucket}/keys/pin?ttl=0.001`)
        await button.click()
        if (bucket === 'default') await confirm(page, 'Store')
        await page.getByText(/the value has expired or was deleted/i).waitFor()
        t.equal((await api('GET', `buckets/${bucket}/keys/pin`)).status, 404, bucket)
      }
      await page.getByRole('dialog').press('Escape')
    })

    await t.test('links to keys, as text or in base64url → each opens its key; if two keys fit, the page asks', async t => {
      const odd = '\ufeffa+b &#%41/é\n'
      const keys = { bell: 'bell', odd: encodeURIComponent(odd), binary: '_wA?encoding=base64url', a: 'a', YQ: 'YQ' }
      for (const [value, key] of Object.entries(keys)) await api('PUT', `buckets/links/keys/${key}`, value)
      const shows = (value: string) => page.locator('pre', { hasText: `"${value}"` }).waitFor()
      const list = `${url}/console#/data?bucket=links`
      for (const [key, value] of Object.entries({ bell: 'bell', _wA: 'binary', YmVsbA: 'bell', [keys.odd]: 'odd' })) {
        await page.goto(`${list}&key=${key}`)
        await shows(value)
      }
      await page.goBack()
      t.equal(page.url(), `${list}&key=bell&encoding=text`)
      await page.goto(`${list}&key=YQ`)
      await page.getByRole('region', { name: 'Which key' }).getByRole('link', { name: 'a', exact: true }).click()
      await shows('a')
      for (const value of ['odd', 'binary', 'YQ']) {
        await page.goto(list)
        await page
          .getByRole('row', { name: `"${value}"` })
          .getByRole('link')
          .click()
        await shows(value)
      }
    })

    await t.test(
      'a new bucket of sets → a wrong property is refused in words; a set shows its elements, and no conflict',
      async t => {
        await visit(page, 'Data')
        await page.getByRole('button', { name: 'New bucket' }).click()
        await page.getByLabel('Name', { exact: true }).fill('tags')
        await page.getByLabel('type', { exact: true }).selectOption('set')
        await page.getByLabel('ttl', { exact: true }).fill('soon')
        await confirm(page, 'Create the bucket')
        await page.getByRole('dialog').getByText('bucket property ttl is "soon": expected a whole number').waitFor()
        await page.getByRole('dialog').getByRole('button', { name: 'Cancel' }).click()
        await page.getByLabel('ttl', { exact: true }).fill('9000')
        await confirm(page, 'Create the bucket')
        await page.getByText('values expire after 2 h').waitFor()
        await api('POST', 'buckets/tags/keys/post?ttl=600&w=3', { add: ['a', 7] })
        await openKey(page, 'post')
        await page.getByRole('row', { name: /^host-2 the value/ }).waitFor()
        await page.getByLabel('Element, as JSON or text').fill(markup)
        await page.keyboard.press('Enter')
        await page.getByText('3 elements').waitFor()
        await page.getByRole('listitem').filter({ hasText: '"a"' }).getByRole('button').click()
        await page.getByRole('dialog').getByRole('button', { name: 'Remove' }).click()
        await page.getByText('2 elements').waitFor()
        const stored = await api('GET', 'buckets/tags/keys/post')
        t.same(await stored.json(), [markup, 7])
        t.ok(Number(stored.headers.get('carillon-ttl')) <= 600, 'operations keep the expiry')
      }
    )

    await t.test(
      'a bucket is edited, cleared and dropped → only the edited properties change, and its name is asked for',
      async t => {
        await openBucket(page, 'tags')
        await page.getByRole('button', { name: 'Properties' }).click()
        await page.getByLabel('ttl', { exact: true }).fill('')
        await page.getByLabel('rate', { exact: true }).fill('500')
        await confirm(page, 'Save')
        await page.getByRole('link', { name: 'post' }).waitFor()
        fits(t, await read('tags'), { type: 'set', ttl: 0, rate: 500 })
        await confirm(page, 'Clear the bucket', 'other')
        await page.getByText('To confirm, type tags.').waitFor()
        t.same(await read('tags/keys/post'), [markup, 7])
        await page.getByRole('dialog').getByRole('textbox').fill('tags')
        await page.keyboard.press('Enter')
        await page.getByText('There are no keys.').waitFor()
        await visit(page, 'Data')
        await page.getByRole('row', { name: /^prices plain 1 \d+ B/ }).waitFor()
        await page
          .getByRole('row', { name: /^tags set 0 0 B/ })
          .getByRole('link')
          .click()
        await confirm(page, 'Drop the bucket', 'tags')
        await page.getByRole('link', { name: 'prices' }).waitFor()
        await page.getByRole('link', { name: 'tags' }).waitFor({ state: 'detached' })
        fits(t, await read('tags'), { rate: 0 })
      }
    )

    await t.test('a counter, map, flag and register → each is changed by its operations; a repeated one counts once', async t => {
      await Promise.all(['counter', 'map', 'flag', 'register'].map(type => api('PUT', `buckets/${type}s`, { type })))
      await openBucket(page, 'counters')
      await openKey(page, 'k')
      await page.getByLabel('Amount').fill('-1200')
      // The host carries the operation out, but its answer is lost.
      await page.route(/ttl=keep/, route => route.fetch().then(() => route.abort()), { times: 1 })
      await page.getByRole('button', { name: 'Increment' }).click()
      await page.getByText('no connection').waitFor()
      await page.getByText('-1,200', { exact: true }).waitFor()
      await Promise.all([page.waitForResponse(/ttl=keep/), page.getByRole('button', { name: 'Increment' }).click()])
      t.equal(await read('counters/keys/k'), -1_200)

      await api('POST', 'buckets/maps/keys/k', { set: { old: true } })
      await openBucket(page, 'maps')
      await openKey(page, 'k')
      await page.getByRole('textbox', { name: 'Field' }).fill('visits')
      await page.keyboard.press('Enter')
      await page.getByRole('row', { name: /^visits number 1/ }).waitFor()
      await page.getByRole('textbox', { name: 'Field' }).fill('name')
      await page.getByLabel('Operation').selectOption('set')
      await page.getByLabel('Value, as JSON or text').fill('Ada')
      await confirm(page, 'Set')
      await page.getByRole('row', { name: /^old/ }).getByRole('button').click()
      await page.getByRole('dialog').getByRole('button', { name: 'Remove' }).click()
      await page.getByRole('rowheader', { name: 'old' }).waitFor({ state: 'detached' })
      t.same(await read('maps/keys/k'), { name: 'Ada', visits: 1 })

      await openBucket(page, 'flags')
      await openKey(page, 'k')
      await confirm(page, 'Set to true')
      await page.getByText('true', { exact: true }).waitFor()

      await openBucket(page, 'registers')
      await openKey(page, 'k')
      await page.getByRole('button', { name: 'Store a value' }).click()
      await page.getByRole('textbox', { name: 'New value' }).fill('{"a": 1}')
      await confirm(page, 'Store')
      await page.getByRole('button', { name: 'Edit' }).waitFor()
      t.same(await read('registers/keys/k'), { a: 1 })
    })
  },

  async restricted(t, { writer, url, api }) {
    await t.test('a writer → the buckets and keys that its grants cover, and no way to change what it may only read', async t => {
      await visit(writer, 'Data')
      await writer.getByRole('row', { name: /^prices plain 1 / }).waitFor()
      t.same(await writer.getByRole('rowheader').allInnerTexts(), ['orders', 'prices'])
      t.equal(await writer.getByRole('button', { name: 'New bucket' }).count(), 0)
      await api('PUT', 'buckets/orders/keys/eu-old?w=3', 1)
      await openBucket(writer, 'orders')
      await writer.getByRole('link', { name: 'eu-old' }).waitFor()
      t.equal(await writer.getByRole('link', { name: 'us-1' }).count(), 0)
      await writer.getByLabel('Key or prefix').fill('eu-o')
      await writer.keyboard.press('Enter')
      await writer.getByRole('heading', { name: 'Keys that begin with eu-o' }).waitFor()
      await confirm(writer, 'Clear these keys', 'orders')
      await writer.getByText('There are no keys that begin with eu-o.').waitFor()
      await writer.goto(`${url}/console#/data?bucket=orders&key=eu-1`)
      await writer.getByRole('button', { name: 'Edit' }).waitFor()
      await openBucket(writer, 'prices')
      await writer.getByRole('link', { name: 'tea' }).waitFor()
      t.equal(await writer.getByRole('button', { name: /Clear|Drop|Properties/ }).count(), 0)
      await writer.getByRole('link', { name: 'tea' }).click()
      await writer.getByRole('button', { name: 'Download' }).waitFor()
      t.equal(await writer.getByRole('button', { name: /Edit|Delete/ }).count(), 0)
      t.equal(await writer.getByRole('alert').count(), 0)
    })
  },

  async frozen(t, { page }) {
    await t.test('a host is frozen → keys are still listed and read, and its replica is marked', async () => {
      await openBucket(page, 'prices')
      await page.getByRole('link', { name: 'tea' }).click()
      await page.getByRole('button', { name: 'Edit' }).waitFor()
      await page.getByRole('row', { name: /^host-3 .*no answer/ }).waitFor()
    })
  }
}
