// Bun and Deno run the README's example, a store that packs its records, a test store, and the client of a host that runs on Node.
// Each program has to end by itself, and must print no warning.
import assert from 'node:assert/strict'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { openStore, startHost } from 'carillon'
import { run, start, until } from '../programs.mjs'

const runtimes = { bun: ['run', '--no-install'], deno: ['run', '--allow-all', '--cached-only'] }
/** Keeps caches out of the user's home. */
const env = { BUN_RUNTIME_TRANSPILER_CACHE_PATH: '0', DENO_DIR: resolve('deno-cache'), NO_COLOR: '1' }

const readme = readFileSync('node_modules/carillon/README.md', 'utf8')
const [, example, printed] = /```js\n(import \{ openStore \}.*?)```.*?```text\n(.*?)```/s.exec(readme)
writeFileSync('example.mjs', example)

const host = await startHost({
  name: 'a',
  data: './host',
  logLevel: 'error',
  threads: 1,
  httpPort: 0,
  natsPort: 0,
  routePort: 0,
  monitorPort: 0
})

for (const [name, flags] of Object.entries(runtimes)) {
  const runtime = resolve('node_modules/.bin', name)
  const outputOf = (...args) => run([...flags, ...args], env, runtime)

  assert.equal(await outputOf('example.mjs'), printed)
  assert.equal(await outputOf('test-store.mjs'), '')

  assert.equal(await outputOf('tickets.mjs', 'write', 'closed'), '')
  const writer = start([...flags, 'tickets.mjs', 'write-and-stay', 'killed'], env, runtime)
  await until('the writes are acknowledged', () => writer.output === 'written\n')
  await assert.rejects(openStore({ data: './data/tickets' }), { code: 'data_in_use' })
  await writer.stop('SIGKILL')
  assert.equal(await outputOf('tickets.mjs', 'read', 'closed', 'killed'), '')
  assert.equal(await run(['tickets.mjs', 'read', 'closed', 'killed']), '')

  assert.equal(await outputOf('client.mjs', host.nats, name), '')
  assert.equal((await (await host.store()).bucket(name).get('bell')).value, 'dïng dong')
  rmSync('data', { recursive: true })
}
await host.stop()
