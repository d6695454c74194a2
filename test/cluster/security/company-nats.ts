import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { nkeys } from 'nats'
import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { natsBinary, ownPorts } from '../../bus/nats-fixture.ts'
import { root } from '../../project/checkout.ts'
import { type Example, examplesOf } from '../examples/document-examples.ts'

type KeyPair = ReturnType<typeof nkeys.createUser>

/** The example of docs/own-nats.md that contains this text. */
export function documented(mark: string): Example {
  const example = examplesOf(readFileSync(join(root, 'docs/own-nats.md'), 'utf8')).find(({ code }) => code.includes(mark))
  if (example === undefined) throw new Error(`the page has no example with ${mark}`)
  return example
}

/** Starts a nats-server in this folder. The ports of the configuration's listeners are replaced by free ones. */
export async function startServer(folder: string, name: string, configuration: string) {
  writeFileSync(join(folder, `${name}.conf`), configuration.replaceAll(/(listen: "127.0.0.1):\d+/g, '$1:-1'))
  const child = spawn((await natsBinary()).path, ['-c', `${name}.conf`], { cwd: folder, stdio: ['ignore', 'ignore', 'pipe'] })
  const ended = once(child, 'close')
  let log = ''
  child.stderr.setEncoding('utf8').on('data', (text: string) => void (log += text))
  await until('nats-server is ready', () => log.includes('Server is ready') || child.exitCode !== null)
  if (child.exitCode !== null) throw new Error(log)
  const urlFor = (kind: string) => `nats://${new RegExp(`Listening for ${kind} connections on (\\S+)`).exec(log)?.[1]}`
  return {
    url: urlFor('client'),
    leafUrl: urlFor('leafnode'),
    log: () => log,
    signal: (signal: NodeJS.Signals) => void child.kill(signal),
    async stop(signal: NodeJS.Signals = 'SIGKILL') {
      child.kill(signal)
      await ended
    }
  }
}

export interface CompanyServer {
  readonly url: string
  signal(signal: NodeJS.Signals): void
  /** Resolves when the process has ended. */
  end(signal: NodeJS.Signals): Promise<void>
  /** Starts it again, on the same ports. */
  start(): Promise<void>
  /** Number of connected clients. */
  clients(): Promise<number>
}

/** Starts a cluster of servers, which are killed after the test. By default, lame duck mode keeps clients for as long as they like. */
export async function companyServers(
  t: Test,
  folder: string,
  count: number,
  settings = 'lame_duck_grace_period: "10m", lame_duck_duration: "20m"'
): Promise<CompanyServer[]> {
  const ports = []
  while (ports.length < count) ports.push(await ownPorts())
  const servers: CompanyServer[] = []
  for (const [at, { client, route, monitor }] of ports.entries()) {
    // If two servers dial each other, they may drop a route that is in use as a duplicate.
    const routes = JSON.stringify(ports.slice(0, at).map(each => `nats://127.0.0.1:${each.route}`))
    const configuration = `host: "127.0.0.1", port: ${client}, http: "127.0.0.1:${monitor}", ${settings}
      cluster { name: company, host: "127.0.0.1", port: ${route}, routes: ${routes} }`
    const start = () => startServer(folder, `server-${at}`, configuration)
    let running = await start()
    t.teardown(() => running.stop())
    servers.push({
      url: running.url,
      signal: signal => running.signal(signal),
      end: signal => running.stop(signal),
      start: async () => void (running = await start()),
      clients: async () => ((await (await fetch(`http://127.0.0.1:${monitor}/connz`)).json()) as { total: number }).total
    })
  }
  return servers
}

function jwtOf(issuer: KeyPair, subject: KeyPair, claims: object): string {
  const body = { iat: 1, iss: issuer.getPublicKey(), sub: subject.getPublicKey(), nats: { version: 2, ...claims } }
  const signed = [{ typ: 'JWT', alg: 'ed25519-nkey' }, body]
    .map(part => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
  return `${signed}.${Buffer.from(issuer.sign(Buffer.from(signed))).toString('base64url')}`
}

const unlimited = { subs: -1, data: -1, payload: -1 }

/** An operator whose accounts have the exports, imports and permissions of the page's configuration. */
export class Operator {
  readonly #page = documented('accounts {').code
  readonly #key = nkeys.createOperator()
  readonly #accounts = new Map<string, { readonly key: KeyPair; readonly jwt: string }>()

  /** @param importers the accounts beside STORE, each with the subjects that it does not import */
  constructor(importers: Readonly<Record<string, RegExp | undefined>>) {
    const exports = [...this.#page.matchAll(/\{ (service|stream): "(.+?)"(.*)/g)].map(([, type, subject = '', rest = '']) => ({
      type,
      subject,
      response_type: rest.includes('"stream"') ? 'Stream' : undefined
    }))
    const account = this.#add('STORE', { exports })
    for (const [name, missing] of Object.entries(importers))
      this.#add(name, {
        imports: exports.flatMap(({ type, subject }) => (missing?.test(subject) ? [] : { type, subject, account }))
      })
  }

  #add(name: string, claims: object): string {
    const key = nkeys.createAccount()
    const limits = { ...unlimited, imports: -1, exports: -1, wildcards: true, conn: -1, leaf: -1 }
    this.#accounts.set(name, { key, jwt: jwtOf(this.#key, key, { type: 'account', limits, ...claims }) })
    return key.getPublicKey()
  }

  configuration(): string {
    return `listen: "127.0.0.1:0"
      leafnodes { listen: "127.0.0.1:0" }
      operator: "${jwtOf(this.#key, this.#key, { type: 'operator' })}"
      resolver: MEMORY
      resolver_preload: { ${[...this.#accounts.values()].map(({ key, jwt }) => `${key.getPublicKey()}: "${jwt}"`).join(', ')} }`
  }

  /** The `.creds` of a new user. @param like the page's user whose permissions it has; default: all */
  creds(account: string, like?: string): string {
    const user = nkeys.createUser()
    const allowed = (verb: string) =>
      like && { allow: JSON.parse(new RegExp(`"${like}".*?${verb}: (\\[.*?\\])`, 's').exec(this.#page)![1]!) as unknown }
    const jwt = jwtOf(this.#accounts.get(account)!.key, user, {
      type: 'user',
      ...unlimited,
      pub: allowed('publish'),
      sub: allowed('subscribe')
    })
    const block = (name: string, text: string) => `-----BEGIN ${name}-----\n${text}\n------END ${name}------\n`
    return `${block('NATS USER JWT', jwt)}\n${block('USER NKEY SEED', Buffer.from(user.getSeed()).toString())}`
  }
}
