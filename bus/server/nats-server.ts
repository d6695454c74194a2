import { type ChildProcess, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { chmod, mkdir, readdir, readFile, rm, rename, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Writable } from 'node:stream'
import { setTimeout as wait } from 'node:timers/promises'
import type { LeafPort } from '../nats/interest.ts'
import type { NatsBinary } from './nats-binary.ts'
import { type Credentials, type NatsConfig, natsConfigText, type NatsPorts, type NatsUser } from './nats-config.ts'
import type { NatsGateway } from './nats-gateway.ts'
import { hostPort, type ServerTlsFiles } from '../nats/nats-tls.ts'
import { usableCores } from './usable-cores.ts'
import { patience } from '../../model/patience.ts'
import { withoutTableFiles } from './inherited-files.ts'

/** Spaces at the end of the file. They reserve room on the disk for a longer text. */
const spareBytes = 16 * 1024

/**
 * Replaces the configuration file of a nats-server; only its owner can read it. If no new file can be made, the existing one is
 * overwritten, so that users can lose their access even while the disk is full. That is not atomic, which is safe because the
 * file is written again before each start and reload.
 * @throws {Error} if neither way works
 */
export async function writeConfigFile(path: string, text: string): Promise<void> {
  try {
    await writeFile(`${path}.new`, text + ' '.repeat(spareBytes), { mode: 0o600 })
    await rename(`${path}.new`, path)
  } catch (error) {
    const existing = await stat(path).catch(() => undefined)
    const leftBytes = (existing?.size ?? 0) - Buffer.byteLength(text)
    if (leftBytes < 0) throw error
    await writeFile(path, text + ' '.repeat(leftBytes), { flag: 'r+' })
  }
}

/**
 * Settings for the Go runtime; values in the environment take precedence. With batched messages the server has little load and
 * little long-lived garbage, and more threads only wake each other. Saves a third of the CPU time per operation.
 */
const goSettings = Object.freeze({ GOMAXPROCS: String(Math.max(1, Math.floor(usableCores() / 4))), GOGC: '200' })
const readyPollMs = 5
const leafMsMax = 250
/** The server stores nothing, so killing a slow one does no harm. */
const stopMsMax = 5_000
const lastLinesMax = 20

/**
 * A shell script that forks a watcher (less than 1 MB), then becomes nats-server. The watcher reads descriptor 3, which the host
 * holds open. If a line arrives, it just exits. If the descriptor closes without one, the host has died, so it kills the server.
 *
 * While a Go program is awake, a thread of its runtime wakes every 20 µs. Linux lets such timers be a millisecond late, which no
 * message waits for unless several threads share the work.
 */
const startScript = `( trap '' INT HUP TERM; if read -r farewell <&3; then exit 0; fi; kill -KILL $$ ) >/dev/null 2>&1 </dev/null &
if [ "$GOMAXPROCS" = 1 ]; then { echo 1000000 >/proc/self/timerslack_ns; } 2>/dev/null; fi
exec "$0" -c "$1" 3<&-`

export interface NatsServerOptions {
  readonly binary: NatsBinary
  /** Unique in the cluster; the host's name. */
  readonly name: string
  /** Name of the cluster and prefix of its subjects. */
  readonly cluster: string
  /** A folder for this server only. It is created if absent, and closed to other users. */
  readonly directory: string
  /** Called before each start and reload. If it throws, that fails, and the folder is left alone. */
  readonly prepare?: () => Promise<void>
  /** Default 127.0.0.1. The monitor always listens on 127.0.0.1. */
  readonly bindHost?: string
  /** Address announced to other servers and clients instead of `bindHost`. */
  readonly advertise?: string
  /** Undefined: no TLS, on loopback only. */
  readonly tls?: ServerTlsFiles
  /** −1: any free port, which is kept from then on. */
  readonly ports: NatsPorts
  /** Route ports of other hosts as `host:port`. A few are enough, because servers tell each other about the rest. */
  readonly routes?: readonly string[]
  /** The server requires the first secret from other servers, and offers them all; see `routeSecretsOf`. */
  readonly routeSecrets?: readonly string[]
  readonly gateway?: NatsGateway | undefined
  /** Required from applications; undefined: none, on loopback only. Turns off the monitor, which could not check them. */
  readonly application?: Credentials
  /** Users besides holders of the application credentials. */
  readonly users?: readonly NatsUser[]
  /** Requests of applications go to this host's own threads first: see `RequestQueue` and `RequestRelay`. */
  readonly servesOwnClients?: boolean
  /** Called if the server ended unexpectedly. `restart` starts it again. */
  readonly onExit?: (exit: NatsExit) => void
  /** Each line that the server logs. */
  readonly onLog?: (line: string) => void
}

/** Settings that can change while the server runs. Omitted ones stay as they are. */
export interface NatsServerChange {
  /** `host:port` of other hosts' route ports. */
  readonly routes?: readonly string[]
  /** New TLS files. Ignored if the server runs without TLS. */
  readonly tls?: ServerTlsFiles
  /** Connections of users who are no longer listed, or have other permissions, are closed. */
  readonly users?: readonly NatsUser[]
}

export interface NatsExit {
  readonly code: number | null
  readonly signal: string | null
  /** The last lines of its log. */
  readonly lines: readonly string[]
}

interface Running {
  readonly child: ChildProcess
  /** Ports as configured at the start. A reload must not change them, not even from "any" to the actual port. */
  readonly portsAsked: NatsPorts
  readonly ended: Promise<NatsExit>
  readonly lines: string[]
  asked: boolean
  onLine: ((line: string) => void) | undefined
}

/** A host's own nats-server, as a child process that never outlives it. */
export class NatsServer {
  readonly internal: Credentials = credentials('internal')
  readonly door: Credentials = credentials('door')
  readonly system: Credentials = credentials('system')
  readonly #leaf: Credentials = credentials('leaf')
  readonly #options: NatsServerOptions
  readonly #bindHost: string
  #ports: NatsPorts
  /** What `reload` can change. */
  #reloadable: Pick<NatsConfig, 'routes' | 'tls' | 'users'>
  #running: Running | undefined
  /** Resolves when the last requested start or reload is done. */
  #turn: Promise<void> = Promise.resolve()

  private constructor(options: NatsServerOptions) {
    this.#options = options
    this.#bindHost = options.bindHost ?? '127.0.0.1'
    this.#ports = options.ports
    const { routes = [], tls, users } = options
    this.#reloadable = { routes, tls, users }
  }

  /**
   * Starts the server and waits until it accepts connections.
   * @throws {Error} if it ended at once or was not ready in time; includes the last log lines
   */
  static async start(options: NatsServerOptions): Promise<NatsServer> {
    const server = new NatsServer(options)
    const { bindHost, application, routeSecrets = [], tls } = options
    const isOpen = application === undefined || routeSecrets.length === 0 || tls === undefined
    if (bindHost !== undefined && !isLoopback(bindHost) && isOpen) {
      throw new Error(
        `nats-server would listen on ${bindHost} without TLS or without credentials: configure certificates, a token for applications and a secret for routes, or bind to 127.0.0.1`
      )
    }
    await server.#inTurn(() => server.#launch())
    return server
  }

  /** Ports in use; monitor 0: none. */
  get ports(): NatsPorts {
    return this.#ports
  }

  get version(): string {
    return this.#options.binary.version
  }

  get pid(): number | undefined {
    return this.#running?.child.pid
  }

  /** URL for this host's own threads. */
  get url(): string {
    const host = this.#bindHost === '0.0.0.0' || this.#bindHost === '::' ? '127.0.0.1' : this.#bindHost
    return `${this.#scheme}://${hostPort(host, this.#ports.client)}`
  }

  /** Port at which this host's threads learn which subjects have subscribers; undefined if there is none. */
  get leaf(): LeafPort | undefined {
    const { leaf } = this.#ports
    return leaf === undefined ? undefined : { port: leaf, ...this.#leaf }
  }

  /** URL for other hosts and clients; undefined if the server listens on every address and announces none. */
  get publicUrl(): string | undefined {
    const host = this.#options.advertise ?? this.#bindHost
    return host === '0.0.0.0' || host === '::' ? undefined : `${this.#scheme}://${hostPort(host, this.#ports.client)}`
  }

  get #scheme(): string {
    return this.#options.tls === undefined ? 'nats' : 'tls'
  }

  /** Credentials required from applications; undefined: none. */
  get application(): Credentials | undefined {
    return this.#options.application
  }

  /**
   * Restarts the server on the same ports and with the same credentials.
   * @throws {Error} as `start`
   */
  async restart(): Promise<void> {
    await this.stop()
    await this.#inTurn(() => this.#launch())
  }

  /**
   * Rewrites the configuration and makes the server reload it with the files that it names. Connections stay open. Reloads run
   * one at a time. If the server is down, its next start reads the new configuration.
   * @throws {Error} if the server refuses the configuration and keeps the previous one
   */
  reload(change: NatsServerChange = {}): Promise<void> {
    return this.#inTurn(() => this.#reload(change))
  }

  /**
   * Changes the routes that this server opens, without a restart. Connected servers that are no longer listed stay connected as
   * long as other servers announce them.
   * @throws {Error} as `reload`
   */
  setRoutes(routes: readonly string[]): Promise<void> {
    return this.reload({ routes })
  }

  async #reload({ routes, tls, users }: NatsServerChange): Promise<void> {
    const before = this.#reloadable
    this.#reloadable = {
      routes: routes ?? before.routes,
      tls: before.tls === undefined ? undefined : (tls ?? before.tls),
      users: users ?? before.users
    }
    const running = this.#running
    try {
      await this.#writeConfig(running?.portsAsked ?? this.#ports)
      if (running !== undefined) await reloaded(running)
    } catch (error) {
      this.#reloadable = before
      throw error
    }
  }

  /** Tells clients to switch to another server, because this one will end. It accepts no new clients after that. */
  announceEnd(): void {
    this.#running?.child.kill('SIGUSR2')
  }

  /** Stops the server, by force if it takes too long. */
  async stop(): Promise<void> {
    const running = this.#running
    if (running === undefined) return
    running.asked = true
    running.child.kill('SIGINT')
    const force = setTimeout(() => running.child.kill('SIGKILL'), stopMsMax)
    await running.ended
    clearTimeout(force)
  }

  /** Runs starts and reloads one at a time: the reload signal would kill a server that is still starting. */
  #inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#turn.then(work)
    this.#turn = done.catch(() => {})
    return done
  }

  async #launch(): Promise<void> {
    const { directory, binary } = this.#options
    const configFile = await this.#writeConfig(this.#ports)
    for (const file of await readdir(directory)) if (file.endsWith('.ports')) await rm(join(directory, file), { force: true })
    const running = launch(binary.path, configFile, this.#ports, line => this.#options.onLog?.(line))
    this.#running = running
    void running.ended.then(exit => {
      if (this.#running === running) this.#running = undefined
      if (!running.asked) this.#options.onExit?.(exit)
    })
    try {
      this.#ports = await portsOf(running, directory, this.#options.application === undefined)
    } catch (error) {
      running.asked = true
      running.child.kill('SIGKILL')
      await running.ended
      throw error
    }
  }

  async #writeConfig(ports: NatsPorts): Promise<string> {
    const { directory, name, cluster, routeSecrets = [], application, advertise, gateway, servesOwnClients } = this.#options
    await this.#options.prepare?.()
    await mkdir(directory, { recursive: true, mode: 0o700 })
    await chmod(directory, 0o700)
    const config: NatsConfig = {
      version: this.version,
      serverName: name,
      cluster,
      bindHost: this.#bindHost,
      ports,
      portsFolder: directory,
      gateway,
      routeSecrets,
      internal: this.internal,
      door: this.door,
      system: this.system,
      leaf: this.#leaf,
      application,
      ...this.#reloadable,
      advertise,
      servesOwnClients
    }
    const file = join(directory, 'nats-server.conf')
    await writeConfigFile(file, natsConfigText(config))
    return file
  }
}

function isLoopback(host: string): boolean {
  return host === '::1' || host === 'localhost' || /^127(?:\.[0-9]{1,3}){3}$/.test(host)
}

function credentials(user: string): Credentials {
  return { user, password: randomBytes(24).toString('base64url') }
}

function launch(binary: string, configFile: string, portsAsked: NatsPorts, onLog: (line: string) => void): Running {
  // In a session of its own, so that Ctrl-C reaches only the host, which stops the server at the end.
  const child = withoutTableFiles(['ignore', 'ignore', 'pipe', 'pipe'], stdio =>
    spawn('/bin/sh', ['-c', startScript, binary, configFile], { stdio, detached: true, env: { ...goSettings, ...process.env } })
  )
  const tether = child.stdio[3] as Writable
  tether.on('error', () => {})
  const lines: string[] = []
  const running: Running = {
    child,
    portsAsked,
    lines,
    asked: false,
    onLine: undefined,
    ended: new Promise(resolve => {
      const end = (code: number | null, signal: string | null): void => {
        tether.end('farewell\n')
        resolve({ code, signal, lines })
      }
      child.once('exit', end)
      child.once('error', error => {
        lines.push(error.message)
        end(null, null)
      })
    })
  }
  if (child.stderr !== null) {
    createInterface({ input: child.stderr }).on('line', line => {
      lines.push(line)
      if (lines.length > lastLinesMax) lines.shift()
      running.onLine?.(line)
      onLog(line)
    })
  }
  return running
}

/** The server writes the ports file when it is ready, and names it after its program's file and its process id. */
async function portsOf(running: Running, directory: string, hasMonitor: boolean): Promise<NatsPorts> {
  let exit: NatsExit | undefined
  void running.ended.then(how => {
    exit = how
  })
  for (const endMs = performance.now() + patience.stepMs; performance.now() < endMs; ) {
    if (exit !== undefined)
      throw new Error(
        `nats-server exited before it was ready (code ${exit.code}, signal ${exit.signal}): ${exit.lines.join(' | ')}`
      )
    const file = (await readdir(directory)).find(name => name.endsWith(`_${running.child.pid}.ports`))
    const ports = file === undefined ? undefined : await readPorts(join(directory, file), hasMonitor)
    if (ports !== undefined) return { ...ports, ...(await leafPortOf(running)) }
    await wait(readyPollMs)
  }
  throw new Error(`nats-server was not ready within ${patience.stepMs} ms: ${running.lines.join(' | ')}`)
}

async function readPorts(file: string, hasMonitor: boolean): Promise<NatsPorts | undefined> {
  try {
    const contents: unknown = JSON.parse(await readFile(file, 'utf8'))
    const [client, route] = [firstPort(contents, 'nats'), firstPort(contents, 'cluster')]
    const monitor = hasMonitor ? firstPort(contents, 'monitoring') : 0
    return client === undefined || route === undefined || monitor === undefined ? undefined : { client, route, monitor }
  } catch {
    // The file is still incomplete.
    return undefined
  }
}

/** The leaf node port is in the log, not in the ports file. Without such a line, the server has none. */
async function leafPortOf({ lines }: Running): Promise<Pick<NatsPorts, 'leaf'>> {
  for (let waitedMs = 0; waitedMs < leafMsMax; waitedMs += readyPollMs) {
    for (const line of lines) {
      const [, port] = /Listening for leafnode connections on .*:(\d+)$/.exec(line) ?? []
      if (port !== undefined) return { leaf: Number(port) }
    }
    await wait(readyPollMs)
  }
  return {}
}

function firstPort(contents: unknown, what: string): number | undefined {
  const urls = (contents as Record<string, unknown>)[what]
  return Array.isArray(urls) && typeof urls[0] === 'string' ? Number(new URL(urls[0]).port) : undefined
}

function reloaded(running: Running): Promise<void> {
  return new Promise((resolve, reject) => {
    const settle = (error: Error | undefined): void => {
      clearTimeout(timer)
      running.onLine = undefined
      if (error === undefined) resolve()
      else reject(error)
    }
    const timer = setTimeout(
      () => settle(new Error(`nats-server did not reload its configuration within ${patience.stepMs} ms`)),
      patience.stepMs
    )
    running.onLine = line => {
      if (line.includes('Reloaded server configuration')) settle(undefined)
      else if (line.includes('Failed to reload')) settle(new Error(`nats-server refused its configuration: ${line}`))
    }
    // If the server ends, its next start reads the new configuration.
    void running.ended.then(() => settle(undefined))
    running.child.kill('SIGHUP')
  })
}
