import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { DevCluster } from '../../../deploy/dev.ts'
import { connect } from '../../../index.ts'
import { unless } from '../../abilities.ts'
import { keyvContract, rateLimitContract, sessionContract } from '../../api/adapter-contract.ts'
import { root } from '../../project/checkout.ts'
import { run } from './document-examples.ts'
import { shopOnFolder } from './jobs-shop.ts'

const compiled = (name: string): string => fileURLToPath(new URL(`../../../examples/${name}.js`, import.meta.url))

/** The adapters, with each app at another host. */
export async function adapters(t: Test, cluster: DevCluster): Promise<void> {
  const at = (host: number) => connect({ servers: cluster.servers[host]!, timeoutMs: 30_000 })
  const stores = [await at(0), await at(1)] as const
  t.teardown(() => Promise.all(stores.map(store => store.close())))
  for (const contract of [sessionContract, rateLimitContract, keyvContract])
    await contract(t, { stores, after: async (_, what, holds) => void (await until(what, holds)) })
}

/** Programs of `examples/` that use a running cluster. */
export async function examples(t: Test, cluster: DevCluster): Promise<void> {
  const [server = ''] = cluster.servers

  await t.test('examples/cart: two devices at once → both articles, and the next change merges the versions', async t => {
    t.match(
      await run(process.execPath, [compiled('cart/main'), server]),
      /^bread, milk \(versions: [12]\)\nbread, eggs, milk \(versions: 1\)\n$/
    )
  })

  await t.test('examples/express-app: its test → passes in memory, and on the cluster with one line changed', async t => {
    const source = readFileSync(join(root, 'examples/express-app/app.test.mjs'), 'utf8')
    // Inside the checkout, where 'carillon' and the frameworks are found.
    const folder = mkdtempSync(join(root, 'build', 'express-app-'))
    t.teardown(() => rmSync(folder, { recursive: true }))
    cpSync(join(root, 'examples/express-app'), folder, { recursive: true })
    const line = /For a new cluster: (.+)/.exec(source)![1]!.replace('nats://127.0.0.1:7421', server)
    writeFileSync(join(folder, 'cluster.test.mjs'), source.replace('await testStore()', line))
    for (const name of ['app.test.mjs', 'cluster.test.mjs'])
      t.match(await run(process.execPath, [join(folder, name)]), /pass 1\n/)
  })

  await t.test('examples/express-app: started twice on one directory → the session is still there', async t => {
    const options = { cwd: t.testdir(), env: { ...process.env, PORT: '0' } }
    let cookie = ''
    for (const [method, path, wanted] of [
      ['POST', '/shows/tosca/tickets', { show: 'tosca', seat: 1 }],
      ['GET', '/tickets', [{ show: 'tosca', seat: 1 }]]
    ] as const) {
      const child = spawn(process.execPath, [join(root, 'examples/express-app/main.mjs')], options)
      t.teardown(() => child.kill('SIGKILL'))
      let out = ''
      child.stdout.setEncoding('utf8').on('data', (text: string) => void (out += text))
      await until('the server listens', () => out.includes('http://'), 60_000)
      const response = await fetch(out.trim() + path, { method, headers: { cookie, connection: 'close' } })
      t.strictSame(await response.json(), wanted)
      cookie ||= response.headers.get('set-cookie')!.split(';')[0]!
      child.kill('SIGINT')
      t.strictSame(await once(child, 'exit'), [0, null])
    }
  })

  await t.test(
    'examples/jobs: started twice on one directory → the order is still there, and each step sends its mail',
    shopOnFolder
  )

  const python = unless('python3')
  await t.test('examples/python: two concurrent changes, then a third → all three stay', { skip: python }, async t => {
    const { hostname, port } = new URL(server)
    t.equal(
      await run('python3', [join(root, 'examples/python/bells.py'), hostname, port]),
      "['dang', 'ding', 'dong'] versions: 1\nafter the delete: []\n"
    )
  })
}
