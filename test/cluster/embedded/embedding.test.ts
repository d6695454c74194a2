// test: seconds 180
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { startHost } from '../../../index.ts'
import { root } from '../../project/checkout.ts'
import { fits } from '../../patterns.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { examplesOf, ofThisBuild, patternOf, run } from '../examples/document-examples.ts'

/** Other programs may use the default ports. */
const anyPorts = 'httpPort: 0, natsPort: 0, routePort: 0, monitorPort: 0, threads: 1'

const pages = ['test-store.md', 'start-host.md', 'embedding.md']
const examples = pages.flatMap(page => examplesOf(readFileSync(join(root, 'docs', page), 'utf8')))
const codeOf = (mark: string) => {
  const example = examples.find(({ code }) => code.includes(mark))
  if (example === undefined) throw new Error(`the manual has no example with ${mark}`)
  return example
}

t.test('docs/embedding.md: a store inside a program → it prints the documented output and exits', async t => {
  const { code, printed } = codeOf('openStore({')
  const file = join(t.testdir(), 'store.mjs')
  writeFileSync(file, ofThisBuild(code).replace('./data/app', join(t.testdirName, 'app')))
  fits(t, (await run(process.execPath, [file])).trim(), patternOf(printed))
})

t.test('docs/test-store.md: a store for tests → it prints the documented output and exits', async t => {
  const { code, printed } = codeOf('testStore()')
  const file = join(t.testdir(), 'test-store.mjs')
  writeFileSync(file, code.replace('carillon/testing', new URL('../../../deploy/testing/test-store.js', import.meta.url).href))
  fits(t, (await run(process.execPath, [file])).trim(), patternOf(printed))
})

t.test('docs/start-host.md: the first program → it prints the documented output and exits', async t => {
  const { code, printed } = codeOf('host.store()')
  const file = join(t.testdir(), 'first.mjs')
  const data = join(t.testdirName, 'a')
  writeFileSync(file, ofThisBuild(code).replace("data: './data/a'", `data: '${data}', logLevel: 'error', ${anyPorts}`))
  fits(t, (await run(process.execPath, [file])).trim(), patternOf(printed))
})

t.test(
  'docs/start-host.md: a logger → it receives the lines; SIGTERM → status 0; a directory in use → its code, status 1',
  async t => {
    const file = join(t.testdir(), 'second.mjs')
    const data = join(t.testdirName, 'a')
    writeFileSync(file, ofThisBuild(codeOf('pino()').code).replace("data: './data/a'", `data: '${data}', ${anyPorts}`))
    const start = () => {
      const child = spawn(process.execPath, [file], { stdio: ['ignore', 'pipe', 'inherit'] })
      const program = { child, out: '', ended: once(child, 'exit') }
      child.stdout.setEncoding('utf8').on('data', (text: string) => void (program.out += text))
      t.teardown(() => child.kill('SIGKILL'))
      return program
    }
    const first = start()
    await until('the host is running', () => first.out.includes('the host runs'), 40_000)
    const second = start()
    t.same(await second.ended, [1, null])
    fits(t, JSON.parse(second.out), { code: 'data_in_use', msg: /is in use by process \d+: stop that host first/ })
    first.child.kill('SIGTERM')
    t.same(await first.ended, [0, null])
    t.match(first.out, /"host":"a".*the host has stopped/)
  }
)

t.test('examples/orders: killed right after an order, and started again → every order has its bill, and only one', async t => {
  const program = fileURLToPath(new URL('../../../examples/orders/main.js', import.meta.url))
  const data = join(t.testdir(), 'orders')
  let out = ''
  const start = async () => {
    const child = spawn(process.execPath, [program, data, '0'], { stdio: ['ignore', 'pipe', 'inherit'] })
    t.teardown(() => child.kill('SIGKILL'))
    let own = ''
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      own += text
      out += text
    })
    await until('it takes orders', () => own.includes('taking orders at'), 40_000)
    const store = `${/http:\S+/.exec(own)![0]}/api/v1/store`
    const order = async (key: string): Promise<void> => {
      const body = JSON.stringify({ key, value: { customer: 'alice', cents: 1_250 } })
      const reply = await fetch(`${store}?bucket=orders`, {
        method: 'PUT',
        body,
        headers: { 'Content-Type': 'application/json' }
      })
      t.equal(reply.status, 201)
    }
    const isBilled = async (key: string): Promise<boolean> => (await fetch(`${store}/${key}?bucket=bills`)).ok
    return { child, order, isBilled, ended: once(child, 'exit') }
  }
  const first = await start()
  await first.order('o-1')
  await until('the order has a bill', () => first.isBilled('o-1'))
  await first.order('o-2')
  first.child.kill('SIGKILL')
  const second = await start()
  await second.order('o-3')
  for (const key of ['o-1', 'o-2', 'o-3']) await until(`${key} has a bill`, () => second.isBilled(key))
  second.child.kill('SIGINT')
  t.same(await second.ended, [0, null])
  t.match(out, 'o-3: 12.50 from alice')
  t.equal(out.match(/^o-1: /gm)?.length, 1)
})

const bundledProgram = `import { connect } from 'carillon/client'

async function main(servers: string, name: string) {
  await using store = await connect({ servers, signal: AbortSignal.timeout(15_000) })
  const bells = store.bucket<string, string>(name)
  await bells.configure({ ttl: 600 })
  await using feed = bells.changes()
  await using watch = bells.watch()
  await feed.ready()
  for (const key of 'cab') await bells.put(key, key.repeat(2_000))
  const entries = []
  for await (const { key, value } of bells.entries({ limit: 2 })) entries.push(key + value.length)
  const { ttl } = await bells.properties()
  console.log(entries.join(), await bells.has('c'), await bells.has('d'), ttl, (await feed.next()).done, 'require' in globalThis)
}
main(process.argv[2], process.argv[3])
`

t.test('carillon/client: bundled as ESM and CommonJS → no warning, nothing of a host, and both run against one', async t => {
  // Outside the checkout, so that the bundles find no packages.
  const folder = temporaryDirectory(t)
  const ports = { httpPort: 0, natsPort: 0, routePort: 0, monitorPort: 0 }
  const host = await startHost({ name: 'a', data: join(folder, 'a'), logLevel: 'error', threads: 1, ...ports })
  t.teardown(() => host.stop())
  for (const [format, file] of [
    ['esm', 'app.mjs'],
    ['cjs', 'app.cjs']
  ] as const) {
    const outfile = join(folder, file)
    const stdin = { contents: bundledProgram, loader: 'ts', resolveDir: root } as const
    const { warnings, metafile } = await build({
      stdin,
      outfile,
      format,
      bundle: true,
      platform: 'node',
      target: 'node20',
      metafile: true,
      absWorkingDir: root
    })
    t.same(warnings, [])
    const ofHosts = /lmdb|fastify|^build\/(?:deploy|ops|storage|simulation|api\/(?:http|nats))\/|^build\/actors\//
    const ofMessages = /(?:wire|-protocol|option-table|ring-view|request-id|reply-times|parcel)\.js$/
    t.same(
      Object.keys(metafile.inputs).filter(path => ofHosts.test(path) && !ofMessages.test(path)),
      []
    )
    t.equal(await run(process.execPath, [outfile, host.nats, format]), 'a2000,b2000 true false 600 false false\n')
  }
  const statusOf = async (key: string) => (await fetch(`${host.http}/api/v1/buckets/esm/keys/${key}`, { method: 'HEAD' })).status
  t.same([await statusOf('c'), await statusOf('d')], [200, 404])
  await host[Symbol.asyncDispose]()
  t.equal(await host.ended, undefined)
})
