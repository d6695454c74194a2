import { execFile } from 'node:child_process'
import { cpSync, readdirSync, readFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import type { Test } from 'tap'
import { fits } from '../patterns.ts'
import { type Outcome, root } from './checkout.ts'

/** What npm prints if the registry is unreachable and its cache lacks a package. */
export const unreachable =
  /\b(?:ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ECONNRESET|ETIMEDOUT|EIDLETIMEOUT|ERR_SOCKET_TIMEOUT|ENETUNREACH|ENOTCACHED)\b/

/** Files that may lie in a checkout, and must never be shipped. */
export const secrets = {
  token: 'secret',
  'tls/host-key.pem': 'secret',
  'data/host-1/data.mdb': '',
  'deploy/compose/secrets/token': 'secret',
  'deploy/prometheus/prometheus.token': 'secret',
  'deploy/kubernetes/base/host-key.pem': 'secret',
  'storage/table/token': 'secret',
  'api/.env': 'secret',
  'docs/key.pem': 'secret',
  'scratch/api/try.ts': '// secret',
  'try.ts': '// secret'
}

export const program = `import { connect, startHost, type Found, type Host } from 'carillon'
import { threadAddressOf, type ThreadSpec } from 'carillon/runtime'
import { Simulation } from 'carillon/simulation'
import { testStore } from 'carillon/testing'

const host: Host = await startHost({ name: 'one', data: './data', httpPort: 0, natsPort: 0, routePort: 0, monitorPort: 0, threads: 1 })
const store = await connect({ servers: host.nats })
const bells = store.bucket<{ sound: string }>('bells')
await bells.put('big', { sound: 'dong' })
const found: Found<{ sound: string }> | undefined = await bells.get('big')
const name: ThreadSpec['name'] = threadAddressOf('one', 'two')
await store.close()
await host.stop()
const inMemory = await testStore()
await inMemory.bucket('bells').set('small', 'ding', { ttl: 60 })
await inMemory.advance(60_000)
for await (const key of inMemory.bucket('bells').keys()) throw new Error(key + ' has not expired')
console.log('found', found?.value.sound, name, typeof Simulation)
`

export type Run = (folder: string, command: string, ...args: string[]) => Promise<Outcome>

/**
 * Runs commands as a user would: without the variables that npm and git set for the scripts of this checkout.
 * @param folders are searched for programs first
 */
export function runnerWith(folders: readonly string[] = [], variables: NodeJS.ProcessEnv = {}): Run {
  const inherited = Object.entries(process.env).filter(([name]) => !/^GIT_|^npm_(?!config_)|^npm_config_local_prefix$/.test(name))
  const PATH = [...folders, process.env.PATH, dirname(process.execPath)].join(delimiter)
  const env = { ...Object.fromEntries(inherited), ...variables, PATH }
  return (cwd, command, ...args) =>
    new Promise(resolve => {
      execFile(command, args, { cwd, env, maxBuffer: 16 * 1024 * 1024 }, (error, stdout, stderr) =>
        resolve({ status: error === null ? 0 : Number(error.code ?? 1), stdout, stderr })
      )
    })
}

/** Copies this checkout without generated files. */
export function copySource(source: string): void {
  const made = readFileSync(join(root, '.gitignore'), 'utf8').replaceAll('/\n', '\n').split('\n')
  for (const name of readdirSync(root))
    if (name !== '.git' && !made.includes(name)) cpSync(join(root, name), join(source, name), { recursive: true })
}

/** On a build server, a test that cannot run fails. */
export function cannotRun(t: Test, why: string): void {
  if (process.env.CI === 'true') t.fail(why)
  else t.pass('not run', { skip: why })
}

/** Runs `program`, compiled to build/main.js, and the package's command. */
export async function checkApp(t: Test, run: Run, app: string, node = process.execPath): Promise<void> {
  const [ran, version] = await Promise.all([
    run(app, node, 'build/main.js'),
    run(app, 'npx', '--no-install', 'carillon', '--version')
  ])
  fits(t, ran, { status: 0, stdout: /^found dong one\.two function$/m }, ran.stderr)
  fits(t, version, { status: 0, stdout: /^\d+\.\d+\.\d+\n$/ })
}
