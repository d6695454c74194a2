// Tries the README's two commands as on someone else's machine: in a copy without .git, in a folder with a space and an umlaut, with
// the rights and the programs of a slim container. It needs Linux.
import './node-version.mjs'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, copyFileSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { checkoutName, checkSkips, linkForAll, skippedPercentMax, watchedEntries } from './bare-rules.mjs'
import { root } from './build.mjs'
import { attempt, run } from './command.mjs'
import { signalWithChildren } from './process-tree.mjs'
import { fail, SetUpError } from './set-up-error.mjs'
import { setUp } from './setup.mjs'

const usage = `node scripts/bare-machine.mjs [words] [options]
  words    run these test files, as npm test does (default: quick files that depend on programs, rights or paths)
  --all    run all of npm test, and fail if more than ${skippedPercentMax.all} % of the tests skip
  --user   run as a user without root`

const sensitiveFiles = Object.entries({
  api: 'certificate-login http/http-certificate',
  browser: 'visit',
  bus: 'endpoint-certificates nats-tls',
  cli: 'completion credentials',
  cluster: 'examples/readme',
  deploy: 'deployment file-forms host-tls kubernetes-actuator nats-setup',
  project: 'command go-example',
  storage: 'directory-lock disk-failure durable-file recovery reserve table-commits'
}).flatMap(([folder, names]) => names.split(' ').map(name => `test/${folder}/${name}.test`))

/** Debian's essential packages have these, so each image of it does. */
const basicTools =
  `awk basename bash cat chmod chown cp cut date dd df dirname du echo env false find flock getconf grep gzip head id ln
  losetup ls mkdir mktemp mount mv nice prlimit readlink rm sed seq setpriv sh sleep sort stat sync tail tar tee timeout touch tr true
  umount uname unshare wc xargs`.split(/\s+/)
/** The capabilities that Docker leaves to root. */
const containerRights =
  `audit_write chown dac_override fowner fsetid kill mknod net_bind_service net_raw setfcap setgid setpcap setuid
  sys_chroot`.split(/\s+/)
const notCopied = ['.git', '.build', '.setup', '.tap', 'coverage', 'data', 'node_modules', 'secrets']
const nobody = 65_534
const serveMsMax = 180_000
const pollMs = 250

try {
  await main(readOptions())
} catch (error) {
  fail(error)
}

function readOptions() {
  try {
    const flag = { type: 'boolean' }
    const { values, positionals } = parseArgs({ options: { all: flag, user: flag }, allowPositionals: true })
    if (positionals.length === 0 && !values.all) return { user: values.user, form: 'short', words: sensitiveFiles }
    return { user: values.user, form: values.all ? 'all' : 'chosen', words: positionals }
  } catch (error) {
    throw new SetUpError(`${error.message}\n\n${usage}`)
  }
}

async function main({ words, form, user }) {
  const natsServer = await setUp()
  const top = mkdtempSync(join(tmpdir(), 'carillon-bare-'))
  const stop = new AbortController()
  process.once('SIGINT', () => stop.abort()).once('SIGTERM', () => stop.abort())
  try {
    await furnish(top, natsServer, user)
    const npm = args => startNpm(top, user, args, stop.signal)
    const before = new Set(watchedEntries(top))
    await checkStart(npm)
    await checkTests(npm, words, form)
    const strays = watchedEntries(top).filter(name => !before.has(name))
    if (strays.length > 0) throw new SetUpError(`These were written outside the checkout's ignored folders: ${strays.join(', ')}`)
  } finally {
    rmSync(top, { recursive: true, force: true, maxRetries: 5 })
  }
}

/** Fills `top` with the copy, the programs, a home and a folder for temporary files. */
async function furnish(top, natsServer, isUser) {
  const [checkout, bin, home, temporary] = [checkoutName, 'bin', 'home', 'tmp'].map(name => join(top, name))
  chmodSync(top, 0o755)
  for (const folder of [checkout, bin, home, temporary]) mkdirSync(folder)
  const advice = `Check that ${tmpdir()} has room, and may be written to.`
  // `cp -a` keeps the exact times, by which the set-up knows that the build is current.
  const names = readdirSync(root).filter(name => !notCopied.includes(name))
  await run('cp', ['-a', '--', ...names, checkout], advice, { cwd: root })
  // Before the packages are linked, since a link shares its owner with the original.
  if (isUser && process.getuid() === 0) await run('chown', ['-Rh', `${nobody}:${nobody}`, top], advice)
  const packages = [`${root}/node_modules/.`, join(checkout, 'node_modules')]
  if ((await attempt('cp', ['-al', ...packages])).status !== 0) {
    rmSync(packages[1], { recursive: true, force: true })
    await run('cp', ['-a', ...packages], advice)
  }

  // It may lie in a home that another user cannot read.
  copyFileSync(natsServer, join(bin, 'nats-server'))
  const link = isUser && process.getuid() === 0 ? linkForAll : symlinkSync
  link(process.execPath, join(bin, 'node'))
  for (const name of ['npm', 'npx', ...basicTools]) {
    const folder = process.env.PATH.split(delimiter).find(each => existsSync(join(each, name)))
    if (folder !== undefined) link(join(folder, name), join(bin, name))
  }
}

/** Prints the output, and collects it too. */
function startNpm(top, isUser, args, signal) {
  if (signal.aborted) throw new SetUpError('Stopped by a signal.')
  const asUser = isUser ? [`--reuid=${nobody}`, `--regid=${nobody}`, '--clear-groups'] : []
  const rights = ['setpriv', `--bounding-set=-all,+${containerRights.join(',+')}`, '--inh-caps=-all', ...asUser]
  const [program, ...words] = [...(process.getuid() === 0 ? rights : []), 'npm', ...args]
  const env = {
    PATH: join(top, 'bin'),
    HOME: join(top, 'home'),
    TMPDIR: join(top, 'tmp'),
    // So that nothing is downloaded, and npm keeps its own logs out of the home.
    CARILLON_NATS_SERVER: join(top, 'bin', 'nats-server'),
    npm_config_offline: 'true',
    npm_config_cache: join(top, 'tmp', 'npm')
  }
  const child = spawn(program, words, { cwd: join(top, checkoutName), env, stdio: ['ignore', 'pipe', 'inherit'] })
  const isRunning = () => child.exitCode === null && child.signalCode === null
  const started = { output: '', ended: once(child, 'close'), isRunning, stop: () => child.kill() }
  signal.addEventListener('abort', () => isRunning() && signalWithChildren(child.pid, 'SIGTERM'))
  child.stdout.setEncoding('utf8').on('data', text => {
    started.output += text
    process.stdout.write(text)
  })
  return started
}

async function checkStart(npm) {
  const { claimBasePort } = await import('../build/bench/peers/free-ports.js')
  const basePort = await claimBasePort(3)
  const cluster = npm(['start', '--', '--base-port', `${basePort}`])
  const signal = AbortSignal.timeout(serveMsMax)
  const urlAt = host => `http://127.0.0.1:${basePort + host}/api/v1/store/bell`
  try {
    while (!cluster.output.includes('Try:')) {
      if (signal.aborted || !cluster.isRunning()) throw new SetUpError('npm start did not get ready: see its output above.')
      await wait(pollMs)
    }
    const headers = { 'content-type': 'application/json' }
    const set = await fetch(`${urlAt(1)}?replace=true`, { method: 'PUT', headers, body: '{"value":"ding"}', signal })
    if (!set.ok) throw new SetUpError(`After npm start, a set failed: ${await set.text()}`)
    const got = await (await fetch(urlAt(2), { signal })).json()
    if (got.value !== 'ding') throw new SetUpError(`After npm start, a get returned ${JSON.stringify(got)}`)
    console.log('npm start served a set and a get.')
  } finally {
    cluster.stop()
    await cluster.ended
  }
}

async function checkTests(npm, words, form) {
  const tests = npm(['test', '--', ...words])
  const [status] = await tests.ended
  const [, passed, skipped = 0] = /^(\d+) passed, 0 failed(?:, (\d+) skipped)?/m.exec(tests.output) ?? []
  if (status !== 0 || passed === undefined) throw new SetUpError('npm test failed on the bare machine: see its output above.')
  checkSkips(Number(passed), Number(skipped), form)
}
