// test: gate
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'
import { folderFor, natsServerFor } from '../bus/nats-fixture.ts'
import { read, root, writeTree } from '../project/checkout.ts'
import { fits } from '../patterns.ts'

const run = promisify(execFile)

t.test('examples/two-actors: run as a program → it answers, survives a crash of its translator, and exits', async t => {
  const program = fileURLToPath(new URL('../../examples/two-actors/main.js', import.meta.url))
  const { stdout, stderr } = await run(process.execPath, [program], { timeout: 60_000 })
  t.equal(stdout, 'bell is Glocke\ntower is Turm\nno answer for schadenfreude: crashed\nbridge is Brücke\n')
  t.match(stderr, /^error: an actor crashed .*I never heard of 'schadenfreude'/s)
})

t.test(
  'docs/runtime.md: its examples in a project that has the package → they compile, print what it shows, and exit',
  async t => {
    const blocks = [...read('docs/runtime.md').matchAll(/^```ts\n(.*?)^```/gms)].map(([, code]) => code!)
    const files = Object.fromEntries(blocks.map(code => [/^\/\/ (\w+\.ts)\n/.exec(code)![1]!, code]))
    const cwd = await folderFor(t)
    writeTree(cwd, { ...files, 'package.json': '{"type":"module"}' })
    mkdirSync(join(cwd, 'node_modules'))
    symlinkSync(root, join(cwd, 'node_modules/carillon'))
    const compiler = [join(root, 'node_modules/typescript/bin/tsc'), '--strict', '--skipLibCheck', '--module', 'nodenext']
    const compiled = await run(process.execPath, [...compiler, ...Object.keys(files)], { cwd }).catch((error: Error) => error)
    fits(t, compiled, { stdout: /^$/ })

    const { url, internal } = await natsServerFor(t)
    const env = { NATS_URL: url, NATS_USER: internal.user, NATS_PASSWORD: internal.password }
    const programs = Object.keys(files).filter(name => files[name]!.includes('// → '))
    const isUsed = (name: string): boolean => blocks.some(code => code.includes(`'./${name.replace(/ts$/, 'js')}'`))
    t.same(
      Object.keys(files).filter(name => !programs.includes(name) && !isUsed(name)),
      [],
      'each file runs'
    )
    const start = (name: string) => run(process.execPath, [name.replace(/ts$/, 'js')], { cwd, env, timeout: 100_000 })
    const shownIn = (name: string): string => [...files[name]!.matchAll(/\/\/ → (.*\n)/g)].map(([, line]) => line).join('')

    const server = start('warehouse.ts')
    try {
      await Promise.race([once(server.child.stdout!, 'data'), server])
      for (const name of programs) if (name !== 'warehouse.ts') t.equal((await start(name)).stdout, shownIn(name), name)
    } finally {
      server.child.kill('SIGINT')
    }
    t.equal((await server).stdout, shownIn('warehouse.ts'))
  }
)
