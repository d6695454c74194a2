// One server reads what the other has written.
import assert from 'node:assert/strict'
import { createStorage } from 'unstorage'
import { until } from '../programs.mjs'

export async function unstorageWorks(modules) {
  const [one, other] = modules.map(({ driver }) => createStorage({ driver }))
  const values = { 'pages:home': { title: 'Home' }, 'pages:news:today': 'text', count: 0, flag: false }
  await one.setItems(Object.entries(values).map(([key, value]) => ({ key, value })))
  for (const [key, value] of Object.entries(values)) assert.deepEqual(await other.getItem(key), value)
  await one.setItemRaw('bytes', Uint8Array.of(0, 255, 128))
  assert.deepEqual([...(await other.getItemRaw('bytes'))], [0, 255, 128])
  await until('all keys are listed', async () => (await other.getKeys()).length === 5)
  assert.deepEqual(await other.getKeys('pages'), ['pages:home', 'pages:news:today'])

  await other.setItem('count', 1)
  await other.removeItem('flag')
  assert.deepEqual([await one.getItem('count'), await one.hasItem('count')], [1, true])
  assert.deepEqual([await one.getItem('flag'), await one.hasItem('flag')], [null, false])

  await one.setItem('brief', 'value', { ttl: 3 })
  assert.equal(await other.getItem('brief'), 'value')
  await until('the item expires', async () => !(await other.hasItem('brief')), 10_000)

  const mounted = createStorage().mount('cache', modules[0].driver)
  assert.deepEqual(await mounted.getKeys('cache:pages:news'), ['cache:pages:news:today'])
  await one.clear()
  assert.deepEqual([await other.getKeys(), await mounted.getItem('cache:count')], [[], null])
}
