// test: seconds 240
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { openStore } from '../../../index.ts'
import { fits, rejectsWith } from '../../patterns.ts'
import { temporaryDirectory } from '../cluster-rig.ts'

const index = new URL('../../../index.js', import.meta.url).href

/** @returns the lines that the program printed */
async function linesOf(cwd: string, preload: string, code: string): Promise<string[]> {
  const text = `import { connect, openStore, startHost } from '${index}'\n${code}`
  const env = { ...process.env, NODE_OPTIONS: `--require ./${preload}` }
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', text], {
    cwd,
    env,
    timeout: 100_000
  })
  return stdout.trim().split('\n')
}

const filesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(file => statSync(join(folder, file)).isFile())
const watchedIn = (folder: string): string[] => filesIn(folder).filter(file => file.endsWith('.json'))

t.test('openStore: a limit, keys and a logger → all apply; opened again → no file that nodemon watches changes', async t => {
  const data = join(temporaryDirectory(t), 'store')
  const lines: string[] = []
  const note = (_: unknown, text: string) => lines.push(text)
  const options = { data, pairBytesMax: 40_000, storageKeys: randomBytes(32).toString('base64'), timeoutMs: 30_000 }
  await rejectsWith(t, openStore({ data, pairBytesMax: 0 }), { name: 'ConfigurationError', message: /pairBytesMax is 0/ })
  await rejectsWith(t, openStore({ data, timeoutMs: -1 }), { code: 'bad_request', message: /timeoutMs/ })
  const diary = 'dear diary '.repeat(3_000)
  {
    await using store = await openStore({ ...options, storageCompression: 'none', log: { info: note, warn: note, error: note } })
    await store.bucket('books').set('diary', diary)
    await rejectsWith(t, store.bucket('books').set('two', diary + diary), { code: 'too_large', message: /limit of 40000/ })
  }
  t.equal(lines.at(-1), 'the host has stopped')
  t.notOk(filesIn(data).some(file => readFileSync(join(data, file)).includes('dear diary')))
  const times = () => watchedIn(data).map(file => [file, statSync(join(data, file)).ctimeMs])
  const before = times()
  await rejectsWith(t, openStore({ data }), { code: 'data_refused', message: /encrypted/ })
  await using store = await openStore(options)
  t.equal((await store.bucket('books').get('diary'))?.value, diary)
  t.same(times(), before)
})

t.test(
  'openStore, startHost and connect beside an agent, under fake timers → it runs once; requests end, within the host’s limit',
  async t => {
    const folder = temporaryDirectory(t)
    writeFileSync(join(folder, 'agent.cjs'), `require('node:fs').writeSync(1, 'agent\\n')`)
    const code = `
    const ports = { httpPort: 0, natsPort: 0, routePort: 0, monitorPort: 0 }
    const host = await startHost({ data: 'host', threads: 1, logLevel: 'silent', pairBytesMax: 30000, ...ports })
    const { mock } = await import('node:test')
    mock.timers.enable()
    const [servers, timeoutMs] = [host.nats, 30000]
    for (const store of [
      await openStore({ data: 'store', timeoutMs }),
      await connect({ servers, timeoutMs }),
      await connect({ servers, timeoutMs, pairBytesMax: 100 })
    ]) {
      const bells = store.session().bucket('bells')
      const lock = await store.lock('tower', { ttl: 60 })
      const setting = bells.set('small', 'ding')
      mock.timers.tick(100000)
      await setting
      const sized = bytes => bells.set('large', Buffer.alloc(bytes)).then(() => 'stored', error => error.limit)
      console.log((await bells.get('small')).value, lock.signal.aborted, await sized(25000), await sized(35000))
      await store.close()
    }
    mock.timers.reset()
    await host.stop()`
    t.same(await linesOf(folder, 'agent.cjs', code), [
      'agent',
      'ding false 10240 10240',
      'ding false stored 30000',
      'ding false 100 100'
    ])
    t.same(watchedIn(join(folder, 'host')), ['cluster.json'])
  }
)

/** Windows flushes only descriptors that can write. Packages still see the real platform, by which they choose their binaries. */
const windowsRules = `
  const fs = require('node:fs')
  const real = process.platform
  Object.defineProperty(process, 'platform', { get: () => (/node_modules|node:/.test(new Error().stack.split('\\n')[2]) ? real : 'win32') })
  const check = fd => fs.lstatSync('/proc/self/fd/' + fd).mode & 0o200 || fs.writeSync(1, 'EPERM ' + fs.readlinkSync('/proc/self/fd/' + fd) + '\\n')
  const guard = (owner, names) => {
    for (const name of names) {
      const flush = owner[name]
      owner[name] = (...args) => (check(owner.fd ?? args[0]), flush.apply(owner, args))
    }
    return owner
  }
  guard(fs, ['fsync', 'fsyncSync', 'fdatasync', 'fdatasyncSync'])
  const { open } = fs.promises
  fs.promises.open = async (...args) => guard(await open(...args), ['sync', 'datasync'])
  require('node:module').syncBuiltinESMExports()`

t.test(
  'openStore under Windows’ rules for flushes → it opens, recovers its log after a kill, and refuses to compact',
  { skip: process.platform !== 'linux' },
  async t => {
    const folder = temporaryDirectory(t)
    // Only a preload of this name reaches the store's threads.
    writeFileSync(join(folder, '.pnp.cjs'), windowsRules)
    const run = (code: string) =>
      linesOf(folder, '.pnp.cjs', `const store = await openStore({ data: 'store', timeoutMs: 30000 })\n${code}`)
    const killed = run(`await store.bucket('bells').set('big', 'dong'); process.kill(process.pid, 'SIGKILL')`)
    fits(t, await killed.catch((error: object) => ({ ...error })), { signal: 'SIGKILL', stdout: '' })
    const lines = await run(`
    console.log((await store.bucket('bells').get('big')).value)
    await store.admin('compact', { host: 'carillon' }).catch(error => console.log(error.message))
    await store.close()`)
    t.match(lines.join('\n'), /^dong\n.*Windows cannot replace the table.*$/)
  }
)
