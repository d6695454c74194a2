// test: slow, own process
import { spawn, spawnSync } from 'node:child_process'
import { chmodSync, closeSync, mkdtempSync, openSync, realpathSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { fits } from '../patterns.ts'

const entry = fileURLToPath(new URL('../../deploy/carillon.js', import.meta.url))
const folder = mkdtempSync(join(tmpdir(), 'carillon-cli-process-'))
t.teardown(() => rmSync(folder, { recursive: true }))

interface Result {
  readonly status: number | null
  readonly out: string
  readonly err: string
}

/** Runs `carillon` as a process, in an empty folder and without inherited settings. */
function carillon(words: readonly string[], environment: Record<string, string> = {}, isRead = true): Promise<Result> {
  const inherited = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('CARILLON_')))
  const child = spawn(process.execPath, [entry, ...words], {
    cwd: folder,
    env: { ...inherited, ...environment },
    stdio: ['ignore', 'pipe', 'pipe']
  })
  if (!isRead) child.stdout.destroy()
  const out: Buffer[] = []
  const err: Buffer[] = []
  child.stdout.on('data', (chunk: Buffer) => out.push(chunk))
  child.stderr.on('data', (chunk: Buffer) => err.push(chunk))
  return new Promise((resolve, reject) => {
    child.once('error', reject)
    child.once('close', status =>
      resolve({ status, out: Buffer.concat(out).toString('utf8'), err: Buffer.concat(err).toString('utf8') })
    )
  })
}

t.test('carillon process: help, version, an unknown command, an unreachable cluster → exit status 0, 0, 2, 1', async t => {
  const help = await carillon(['--help'])
  fits(t, help, { status: 0, err: '' })
  t.match(help.out, /Data:[^]*\n  get /)
  const version = await carillon(['--version'])
  t.match(version.out, /^\d+\.\d+\.\d+\n$/)
  fits(t, await carillon(['gett']), { status: 2, out: '', err: /Did you mean get\?/ })
  // Port 1 has no listener.
  fits(t, await carillon(['get', 'a', '--servers', 'nats://127.0.0.1:1']), {
    status: 1,
    out: '',
    err: /^carillon: no server answers at nats:\/\/127\.0\.0\.1:1.*\(unavailable\)\n$/
  })
})

t.test(
  'config print and check: settings in a file, the environment and flags → values with sources; an invalid one → exit 1',
  async t => {
    fits(t, await carillon(['config', 'check']), { status: 0, out: /\nno file was read.*--config FILE\n$/ })
    t.equal(JSON.parse((await carillon(['config', 'check', '--json'])).out).file, null)
    fits(t, await carillon(['config', 'check', '--storage-divide-bytes', '4', '--hot-cache-bytes', '0']), {
      status: 0,
      err: /^warning: storage.divideBytes is less than 64 KiB.*\n$/
    })
    const file = join(realpathSync(folder), 'carillon.yaml')
    writeFileSync(file, 'name: from-file\nhttp:\n  port: 7171\n')
    const environment = { CARILLON_TOKEN: 'a-secret-token', CARILLON_ZONE: 'z2' }
    const printed = await carillon(['config', 'print', '--json', '--zone', 'z3'], environment)
    t.equal(printed.status, 0)
    t.notMatch(printed.out, /a-secret/)
    const { settings } = JSON.parse(printed.out) as { settings: { key: string; value: unknown; source: string }[] }
    const of = (key: string) => settings.find(setting => setting.key === key)
    fits(t, of('name'), { value: 'from-file', source: 'carillon.yaml' })
    fits(t, of('http.port'), { value: 7171, source: 'carillon.yaml' })
    fits(t, of('zone'), { value: 'z3', source: '--zone' })
    fits(t, of('token'), { value: '********', source: 'CARILLON_TOKEN' })
    fits(t, of('replicas'), { value: 3, source: 'default' })
    fits(t, await carillon(['config', 'check'], environment), {
      status: 0,
      out: `the configuration of host from-file is valid\nchecked ${file}, together with this command’s environment variables and flags\n`,
      err: ''
    })

    const bad = await carillon(['config', 'check', '--http-port', 'x', '--json'], { CARILLON_CONFIG: 'other.yaml' })
    t.equal(bad.status, 1)
    fits(t, JSON.parse(bad.out), { ok: false, problems: [{ source: 'other.yaml' }] })
    writeFileSync(join(folder, 'other.yaml'), 'zoen: a\n')
    const both = await carillon(['config', 'check', '--http-port', 'x', '--config', 'other.yaml'])
    fits(t, both, { status: 1, out: '' })
    t.match(both.err, /zoen is not a setting \(other\.yaml\): did you mean zone\?/)
    t.match(both.err, /--http-port is "x": expected a port from 1 to 65535/)
  }
)

t.test('host: bound to all addresses without TLS → refused with the reason, exit 1', async t => {
  const { status, err } = await carillon(['host', '--bind', '0.0.0.0', '--data', join(folder, 'data')])
  t.equal(status, 1)
  t.match(
    err,
    /^carillon: bind is "0\.0\.0\.0" \(--bind\): any address other than loopback requires TLS and credentials on every port/
  )
  fits(t, await carillon(['host', '--http-prot', '1']), { status: 2, err: /Did you mean --http-port\?/ })
})

t.test('host: invalid settings under a service manager → the exit status that it asked for', async t => {
  const start = (status: string) => carillon(['host', '--replicas', 'many'], { CARILLON_INVALID_SETTINGS_STATUS: status })
  fits(t, await start('2'), { status: 2, err: /^carillon: --replicas is "many"/ })
  fits(t, await start('0'), { status: 2, err: /STATUS is "0": expected 1 or 2/ })
})

t.test('token: redirected to an empty file → only its owner can read it; appended to a log → the log keeps its mode', async t => {
  const modes = ['', 'earlier lines\n'].map(text => {
    const path = join(folder, 'output')
    writeFileSync(path, text)
    chmodSync(path, 0o644)
    const file = openSync(path, 'a')
    spawnSync(process.execPath, [entry, 'token'], { stdio: ['ignore', file, 'inherit'] })
    closeSync(file)
    return statSync(path).mode & 0o777
  })
  t.strictSame(modes, [0o600, 0o644])
})

t.test('the output has no reader → work is completed and keeps its status, a feed ends, and an export fails', async t => {
  const unread = (...words: string[]) => carillon([...words, '--data', 'unread'], {}, false)
  writeFileSync(join(folder, 'pairs.ndjson'), '{"key":"a","value":1}\n{"key":"b"}\n')
  fits(t, await unread('import', 'pairs.ndjson', '--json'), { status: 1, err: /^carillon: /m })
  fits(t, await unread('changes', '--since', 'first'), { status: 0 })
  fits(t, await unread('export'), { status: 1, err: /the export is incomplete/ })
})
