// test: own process
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { chmodSync, existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { dirname, join } from 'node:path'
import { until } from '../../bench/targets/waiting.ts'
import { findNatsServer, ownNatsFolder } from '../../bus/server/nats-binary.ts'
import { programRunner } from '../../deploy/machine/program-run.ts'
import { installRelease, releaseFor } from '../../deploy/nats/nats-release.ts'
import { type InstallWay, orderedWays, readyNatsServer, type SetupOptions } from '../../deploy/nats/nats-setup.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'

import t, { type Test } from 'tap'
import { unless } from '../abilities.ts'
import { fits, rejectsWith } from '../patterns.ts'

// Downloads must reach only the servers of these tests.
for (const name of Object.keys(process.env)) if (/_proxy$/i.test(name)) delete process.env[name]

/** Creates a program that reports this version of nats-server. */
function fakeServer(path: string, version: string): string {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, `#!/bin/sh\necho "nats-server: v${version}"\n`)
  chmodSync(path, 0o755)
  return path
}

/** A machine on which only `top/bin` and `top/own` are searched. */
function machine(t: Test) {
  const top = t.testdir()
  const messages: string[] = []
  return {
    top,
    messages,
    ready: (ways: readonly InstallWay[], given = '', options: Partial<SetupOptions> = {}) =>
      readyNatsServer({
        say: line => void messages.push(line),
        environment: { PATH: join(top, 'bin'), CARILLON_NATS_SERVER: given, XDG_DATA_HOME: top },
        find: (named, path) => findNatsServer(named, path, [join(top, 'own'), join(top, 'carillon/bin')]),
        sharedFolder: null,
        ways: () => Promise.resolve(ways),
        ...options
      })
  }
}

const unwanted: InstallWay = { name: 'unwanted', install: () => Promise.reject(new Error('must not be installed')) }

t.test(
  'nats-server setup: found on the PATH or in its own folder → used unless another lacks its flaws; nothing is installed',
  async t => {
    const { top, messages, ready } = machine(t)
    const own = fakeServer(join(top, 'own/nats-server'), '2.11.17')
    t.strictSame(await ready([unwanted]), { path: own, version: '2.11.17' })
    const found = fakeServer(join(top, 'bin/nats-server'), '2.9.10')
    t.strictSame(await ready([unwanted]), { path: own, version: '2.11.17' })
    fakeServer(found, '2.12.8')
    t.strictSame(await ready([unwanted]), { path: found, version: '2.12.8' })
    t.strictSame(messages, [])
  }
)

t.test('nats-server setup: the one on the PATH is too old → the next one that is recent enough', async t => {
  const { top, ready } = machine(t)
  fakeServer(join(top, 'bin/nats-server'), '2.1.0')
  const own = fakeServer(join(top, 'own/nats-server'), '2.11.17')
  t.equal((await ready([unwanted])).path, own)
})

t.test('nats-server setup: none found → installed by the first method that gives a recent one', async t => {
  const { top, messages, ready } = machine(t)
  const failing: InstallWay = { name: 'apt', install: () => Promise.reject(new Error('no network')) }
  const old: InstallWay = { name: 'old', install: async () => void fakeServer(join(top, 'bin/nats-server'), '2.1.0') }
  const good: InstallWay = { name: 'good', install: async () => void fakeServer(join(top, 'own/nats-server'), '2.14.0') }
  t.strictSame(await ready([failing, old, good, unwanted]), { path: join(top, 'own/nats-server'), version: '2.14.0' })
  t.strictSame(
    messages,
    ['apt', 'old', 'good'].map(name => `Installing nats-server (${name}) …`)
  )
})

const outdated = /^Using the outdated nats-server 2\.10\.7 .*run "npx carillon setup"/

t.test('nats-server setup: the package is outdated → the release is installed too, unless nothing is to be replaced', async t => {
  const { top, messages, ready } = machine(t)
  const apt: InstallWay = { name: 'apt', install: async () => void fakeServer(join(top, 'bin/nats-server'), '2.10.7') }
  const release: InstallWay = { name: 'release', install: async () => void fakeServer(join(top, 'own/nats-server'), '2.14.1') }
  t.equal((await ready([apt, release], '', { replaces: 'never' })).version, '2.10.7')
  fits(t, messages.splice(0), [/apt/, outdated])
  t.equal((await ready([apt, release, unwanted])).version, '2.14.1')
  fits(t, messages, [/apt/, /release/])
})

t.test(
  'nats-server setup: outdated, and the site is silent → a start waits once; set-up retries, and names the cause',
  async t => {
    const { top, messages, ready } = machine(t)
    fakeServer(join(top, 'bin/nats-server'), '2.10.7')
    const clock = new VirtualClock()
    const site = createServer().listen(0, '127.0.0.1')
    t.teardown(() => site.close().closeAllConnections())
    await once(site, 'listening')
    const release = { version: '1', url: `http://127.0.0.1:${(site.address() as AddressInfo).port}`, member: '', sha256: '' }
    const ways: InstallWay[] = [{ name: 'release', install: signal => installRelease(release, join(top, 'own'), signal) }]

    const interruption = new AbortController()
    site.once('request', () => interruption.abort())
    await rejectsWith(t, ready(ways, '', { replaces: 'once', clock, signal: interruption.signal }), { message: /interrupted/ })
    fits(t, messages.splice(0), [/^Installing/])

    site.once('request', () => clock.advance(10_000))
    t.equal((await ready(ways, '', { replaces: 'once', clock })).version, '2.10.7')
    fits(t, messages.splice(0), [/^Installing/, 'release failed: it took longer than 10 s', outdated])
    await ready([unwanted], '', { replaces: 'once' })
    fits(t, messages.splice(0), [outdated])

    site.once('request', ({ socket }) => socket.resetAndDestroy())
    await ready(ways)
    fits(t, messages, [/^Installing/, /^release failed: fetch failed: .*ECONNRESET/, outdated])
  }
)

t.test('nats-server setup: none found → the download first, then the package, and again only if that fails too', async t => {
  const { top, messages, ready } = machine(t)
  const site = createServer((request, response) => request.url === '/silent' || response.writeHead(404).end())
  t.teardown(() => site.close().closeAllConnections())
  await once(site.listen(0, '127.0.0.1'), 'listening')
  const base = `http://127.0.0.1:${(site.address() as AddressInfo).port}`
  const ways = (path: string, system: InstallWay) =>
    orderedWays({ version: '1', url: base + path, member: '', sha256: '' }, join(top, 'own'), [system], 1)

  await rejectsWith(t, ready(ways('/gone', unwanted)), { message: /answered 404.*\nnats-server could not be installed/ })
  fits(t, messages.splice(0), [/gone/, /unwanted/, /gone/])
  const apt: InstallWay = { name: 'apt', install: async () => void fakeServer(join(top, 'bin/nats-server'), '2.10.7') }
  t.equal((await ready(ways('/silent', apt), '', { replaces: 'once' })).version, '2.10.7')
  fits(t, messages, [/^Installing.*silent/, /^Installing.*apt/, /silent failed: the server did not answer/, outdated])
})

/** A release whose site answers as the test says. */
async function servedRelease(t: Test, top: string, answer: (response: ServerResponse, archive: Buffer) => unknown) {
  const member = 'release/nats-server'
  fakeServer(join(top, member), '2.15.1')
  const archive = execFileSync('tar', ['-czf', '-', '-C', top, member])
  const site = createServer((_, response) => void answer(response, archive))
  t.teardown(() => site.close().closeAllConnections())
  await once(site.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(site.address() as AddressInfo).port}`
  return { version: '2.15.1', url, member, sha256: createHash('sha256').update(archive).digest('hex') }
}

t.test('nats-server release: the site falls silent within its answer → the download fails', async t => {
  const top = t.testdir()
  const release = await servedRelease(t, top, (response, archive) => response.write(archive.subarray(0, 9)))
  await rejectsWith(t, installRelease(release, join(top, 'own'), new AbortController().signal, 300), {
    message: /did not answer/
  })
})

t.test('nats-server setup: a slow site and an outdated package → set-up downloads again, and waits longer', async t => {
  const { top, ready } = machine(t)
  const packaged = join(top, 'bin/nats-server')
  const release = await servedRelease(t, top, (response, archive) => existsSync(packaged) && response.end(archive))
  const apt: InstallWay = { name: 'apt', install: async () => void fakeServer(packaged, '2.10.7') }
  t.equal((await ready(orderedWays(release, join(top, 'own'), [apt], 1))).version, '2.15.1')
})

t.test('nats-server setup: with a shared folder → all users can run a copy; if that fails, it only says so', async t => {
  const { top, messages, ready } = machine(t)
  const release = await servedRelease(t, top, (response, archive) => response.end(archive))
  const [own, shared] = [join(top, 'carillon/bin'), join(top, 'shared/bin')]
  const umask = process.umask(0o077)
  await ready(orderedWays(release, own, []), '', { sharedFolder: shared }).finally(() => process.umask(umask))
  rmSync(own, { recursive: true })
  const { path } = await findNatsServer('', '', [shared])
  for (const each of [path, shared, dirname(shared)]) t.equal(statSync(each).mode & 0o777, 0o755)

  t.equal((await ready(orderedWays(release, own, []), '', { sharedFolder: join(path, 'below a file') })).version, '2.15.1')
  fits(t, messages, [/^Installing/, /^Installing/, /^Other users must run "npx carillon setup"/])
})

t.test('nats-server setup: an earlier download → shared, unless it is outdated or the shared server is current', async t => {
  for (const [downloaded, before, after] of [
    ['2.14.1', undefined, '2.14.1'],
    ['2.14.1', '2.10.7', '2.14.1'],
    ['2.14.1', '2.15.1', '2.15.1'],
    ['2.10.7', undefined, undefined]
  ] as const) {
    const { top, ready } = machine(t)
    const sharedFolder = join(top, 'shared')
    fakeServer(join(top, 'carillon/bin/nats-server'), downloaded)
    if (before !== undefined) fakeServer(join(sharedFolder, 'nats-server'), before)
    await ready([], '', { sharedFolder })
    t.equal((await findNatsServer('', '', [sharedFolder]).catch(() => undefined))?.version, after)
  }
})

t.test('nats-server setup: the download is in the folder of another user → it is not shared', async t => {
  const { top, ready } = machine(t)
  const own = dirname(fakeServer(join(top, 'carillon/bin/nats-server'), '2.14.1'))
  t.capture(process as { getuid(): number }, 'getuid', () => statSync(own).uid + 1)
  await ready([], '', { sharedFolder: join(top, 'shared') })
  t.notOk(existsSync(join(top, 'shared')))
})

t.test('nats-server setup: no method works → an error with what was tried and what to do', async t => {
  const { ready } = machine(t)
  const failing: InstallWay = { name: 'apt-get', install: () => Promise.reject(new Error('no network')) }
  await rejectsWith(t, ready([failing]), {
    message: /^apt-get failed: no network\nnats-server could not be installed\. Install version/
  })
})

t.test('nats-server setup: CARILLON_NATS_SERVER names a missing program → refused, and nothing is installed', async t => {
  const { top, messages, ready } = machine(t)
  fakeServer(join(top, 'bin/nats-server'), '2.10.0')
  await rejectsWith(t, ready([unwanted], join(top, 'none')), {
    message: /^CARILLON_NATS_SERVER cannot be used: the nats-server binary .*none could not be run.* Correct it or unset it\.$/s
  })
  t.strictSame(messages, [])
})

t.test('findNatsServer: none found, or too old → an error with the command that installs it', async t => {
  const top = t.testdir()
  await rejectsWith(t, findNatsServer('', top, []), {
    message: /^nats-server was not found on this machine: run "npx carillon setup" to install it, or set CARILLON_NATS_SERVER/
  })
  fakeServer(join(top, 'nats-server'), '2.1.0')
  await rejectsWith(t, findNatsServer('', top, []), {
    message: /is nats-server v2\.1\.0; 2\.9 or later is needed: run "npx carillon setup"/
  })
})

t.test('nats-server setup: XDG_DATA_HOME set or empty → its own folder is there, or in ~/.local/share', async t => {
  t.equal(ownNatsFolder({ XDG_DATA_HOME: '/data' }), '/data/carillon/bin')
  t.match(ownNatsFolder({ XDG_DATA_HOME: '' }), /\/\.local\/share\/carillon\/bin$/)
})

t.test('nats-server release: the pinned checksum → installed; another checksum or a failed download → refused', async t => {
  const top = t.testdir({ 'nats-server-v1-linux-amd64': { 'nats-server': '#!/bin/sh\necho here\n' } })
  execFileSync('tar', ['-czf', join(top, 'archive.tar.gz'), '-C', top, 'nats-server-v1-linux-amd64/nats-server'])
  const archive = readFileSync(join(top, 'archive.tar.gz'))
  const server = createServer((request, response) => {
    // Only a request to a proxy names the whole URL.
    const isKnown = request.url === '/archive' || request.url === `${base}/proxied`
    response.statusCode = isKnown ? 200 : 404
    response.end(isKnown ? archive : '')
  })
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => server.close())
  const base: string = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const release = {
    version: '1',
    url: `${base}/archive`,
    member: 'nats-server-v1-linux-amd64/nats-server',
    sha256: createHash('sha256').update(archive).digest('hex')
  }
  const folder = join(top, 'own')
  const install = (each: typeof release) => installRelease(each, folder, new AbortController().signal)
  const program = join(folder, 'nats-server')

  await rejectsWith(t, install({ ...release, sha256: '0'.repeat(64) }), {
    message: /its SHA-256 is [0-9a-f]{64}, not 0{64}, so it was not installed/
  })
  t.notOk(existsSync(program))
  await rejectsWith(t, install({ ...release, url: `${base}/other` }), { message: /answered 404/ })
  await install(release)
  t.match(execFileSync(program, { encoding: 'utf8' }), 'here')

  await t.test('a proxy is set → curl downloads through it', { skip: unless('curl') }, async t => {
    const proxied = { ...release, url: `${base}/proxied` }
    t.teardown(() => delete process.env['ALL_PROXY'])
    process.env['ALL_PROXY'] = base
    await t.resolves(install(proxied), 'through a proxy')
    await rejectsWith(t, install({ ...proxied, sha256: '0'.repeat(64) }), { message: /it was not installed/ })
    process.env['ALL_PROXY'] = base.replace('http://', 'unknown://ann:secret@')
    await rejectsWith(t, install(proxied), { message: /^(?!.*secret)curl: .*\(ALL_PROXY is set\)$/ })
  })
})

t.test('nats-server release: Linux and macOS → pinned with its checksum; Windows → none', async t => {
  fits(t, releaseFor('linux', 'x64'), {
    url: /^https:\/\/github\.com\/nats-io\/nats-server\/releases\/download\/v[\d.]+\/.*linux-amd64\.tar\.gz$/,
    sha256: /^[0-9a-f]{64}$/
  })
  fits(t, releaseFor('linux', 'arm64'), { url: /linux-arm64/, sha256: /^[0-9a-f]{64}$/ })
  fits(t, releaseFor('darwin', 'x64'), { url: /darwin-amd64/, sha256: /^[0-9a-f]{64}$/ })
  fits(t, releaseFor('darwin', 'arm64'), { url: /darwin-arm64/, sha256: /^[0-9a-f]{64}$/ })
  t.equal(releaseFor('win32', 'x64'), undefined)
})

t.test('installation: interrupted → the processes that it started end, too', async t => {
  const controller = new AbortController()
  const marker = join(t.testdir(), 'started')
  const ended = programRunner(controller.signal)('sh', ['-c', 'sleep 600 & echo $! > "$0"; wait', marker])
  await until('the start of the process', () => existsSync(marker) && readFileSync(marker, 'utf8') !== '')
  controller.abort()
  // The output closes once the last process that holds it is gone.
  fits(t, await ended, { output: /ended by SIGTERM/ })
})
