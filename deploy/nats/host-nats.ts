import { tokenUser } from '../../api/client/connection/client-login.ts'
import { findNatsServer, isStoppable } from '../../bus/server/nats-binary.ts'
import { type NatsExit, NatsServer } from '../../bus/server/nats-server.ts'
import type { User } from '../../model/access/user-table.ts'
import { type Audit, noAudit } from '../../model/audit/audit.ts'
import { restartWindow } from '../../model/restart-window.ts'
import type { HostAudit } from '../../ops/audit/host-audit.ts'
import type { HostLog } from '../../ops/log/host-log.ts'
import { logOf } from '../../ops/log/log-parts.ts'
import type { ActorDescription } from '../../runtime/actor.ts'
import { KindCounters } from '../../runtime/metrics/kind-figures.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { PinnedFiles } from '../../storage/directory/pinned-files.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import { type HostCertificate, natsDirectoryOf } from '../security/host-certificate.ts'
import { routeSecretsOf, withCertificates } from '../security/host-secrets.ts'
import { gatewayOf } from './host-gateway.ts'
import { knowsMembers, routesOf } from './host-routes.ts'

const characterMax = 400
const harmless = [
  // Gossip already reports an unreachable host, and it is normal while all hosts start together.
  /^Error (?:trying to connect|connecting) to .*connection refused$/,
  // This is how threads and clients find out whether this server answers.
  /TLS handshake error: (?:EOF|read tcp .*connection reset by peer)$/,
  // If two servers connect to each other at once, they close one of the routes. Gossip reports a host that is really gone.
  /^\S+ - rid:\d+ - .*Error flushing: .*(?:broken pipe|connection reset by peer)$/,
  // A server of 2.9 has only one route to each other server, and a newer one then uses that for all accounts.
  /^\S+ - rid:\d+ - .*Not possible to have a dedicated route for account/
]

/**
 * A machine that is off or gone. This tells a new host why it cannot join. A member learns of missing hosts from gossip, and would
 * otherwise warn for ever of a replaced host that is still in its `join`.
 */
const unreachable = /^Error trying to connect to route.*(?:i\/o timeout|no route to host|no such host)$/

/** No permission matches a subject with an empty part, so nats-server reports a permissions violation to the client. */
const emptyPart = /Publish Violation .*Subject "[^"]*\.kv\.[^"]*(?:\.\.[^"]*|\.)"/
const keyAdvice =
  'a client sent a key with a leading, trailing or double dot in a subject, which NATS does not deliver: send the key as base64url in the header Carillon-Key'

/** With a gateway, the name of the NATS cluster ends with the datacenter. So gossip never hears of a host with another `dc`. */
const otherCluster = /cluster name "([^"]*)" does not match "([^"]*)"/

/** A server that meets one of its own name tries again ten times a second, and each attempt breaks off with some other error. */
const namesake = /Remote server has a duplicate name/
const brokenRoute = /^\S+ - rid:\d+ - .*(?:Parse Error|parser ERROR|Error flushing)/
/** For this long after such an attempt, broken routes are put down to it. */
const namesakeMs = 10_000
const namesakeAdvice =
  'another running host has the same name: stop the newer one, and give it a unique name and an empty data directory. Use carillon init --add to prepare a new host'

function adviceOn(text: string): string {
  if (namesake.test(text)) return namesakeAdvice
  const [, one, other] = otherCluster.exec(text) ?? []
  if (one === undefined) return emptyPart.test(text) ? keyAdvice : 'nats-server reported a problem'
  return `a route between the NATS clusters ${one} and ${other} is refused: a new host needs the same cluster and dc settings as the hosts that it joins. Set gateway.port on the new host only if those hosts have it set`
}

/**
 * Splits a line about a connection into its address, its kind, its labels and the event. The labels are quoted: what the client
 * says about itself, and from 2.12 on `ACCOUNT/user:NAME`.
 */
const aboutConnection = /^(\S+:\d+) - ([clrg])id:\d+ - ((?:"(?:[^"\\]|\\.)*" - )*)(.*)$/
const userLabel = /"\w+\/user:([^"]*)" - $/
const doors: Readonly<Record<string, string>> = Object.freeze({ c: 'nats', l: 'nats', r: 'route', g: 'route' })

/** Matches refused credentials or a refused certificate. Other errors of a handshake come from health checks that only connect. */
const refusal = /^(?:authentication error|Authorization Violation|TLS (?:\w+ )?handshake error: .*certificate.*)/i

/** Matches a permissions violation by a client with valid credentials. Before 2.12, it names the user. */
const violation = /^(Publish|Subscription) Violation - (?:User "([^"]*)", )?.*?(?:Subject|Reply) "([^"]*)"/

/**
 * Handles the log lines of a nats-server. Errors, such as a refused certificate or secret, go to the host's log, which
 * counts those that repeat. Refused credentials are noted in the audit as well. Other lines are dropped.
 */
export function natsComplaints(
  log: Log,
  metrics: Metrics,
  audit: Audit = noAudit,
  clock: Clock = systemClock,
  hasJoined: () => boolean = () => false
): (line: string) => void {
  const count = metrics.counter('nats_errors_total', 'Errors that the host’s own nats-server logged')
  let namesakeUntilMs = Number.NEGATIVE_INFINITY
  return line => {
    const text = /\[(?:ERR|FTL)\] (.*)$/.exec(line)?.[1]
    if (text === undefined) return
    count.add()
    if (!emptyPart.test(text)) noteRefusal(audit, text)
    const said = withoutCredentials(text).slice(0, characterMax)
    const isExplained = clock.now() < namesakeUntilMs && (namesake.test(text) || brokenRoute.test(text))
    if (isExplained || namesake.test(text)) namesakeUntilMs = clock.now() + namesakeMs
    const isHarmless = harmless.some(each => each.test(text)) || (unreachable.test(text) && hasJoined())
    log[isExplained || isHarmless ? 'debug' : 'warn']({ said }, adviceOn(text))
  }
}

function noteRefusal(audit: Audit, text: string): void {
  const [, from, kind = '', labels = '', event = ''] = aboutConnection.exec(text) ?? []
  if (from === undefined) return
  const address = withoutPort(from)
  const why = refusal.exec(event)?.[0]
  if (why !== undefined) return audit.refused({ door: doors[kind] ?? 'nats', act: why.slice(0, characterMax), address })
  const [, what, login = userLabel.exec(labels)?.[1], subject] = violation.exec(event) ?? []
  if (what === undefined || kind !== 'c') return
  const act = `${what} to ${JSON.stringify(subject)}`.slice(0, characterMax)
  audit.refused({ door: 'nats', act, address, user: login === undefined ? null : userOfLogin(login) })
}

/** @returns null for the cluster's token */
function userOfLogin(login: string): string | null {
  return login === tokenUser ? null : login.replace(/\.certificate$/, '')
}

function withoutPort(address: string): string {
  return address.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1')
}

/** An address may contain the secret that the servers show each other. */
function withoutCredentials(text: string): string {
  return text.replaceAll(/\/\/[^/@\s]*@/g, '//…@')
}

const restartsMax = 10
const restartsPeriodMs = 60_000

/** The host's nats-server as a part of its supervision tree. */
export class ServerLives {
  #state: ActorDescription['state'] = 'running'
  #restarts = 0
  #lastCrash: ActorDescription['last_crash'] = null

  ended({ code, signal }: NatsExit): void {
    const error = `the process ${signal === null ? `exited with status ${code}` : `was killed by ${signal}`}`
    this.#lastCrash = { at: new Date(systemClock.wallMs()).toISOString(), error, message_kind: null }
    this.#state = 'restarting'
  }

  restarted(): void {
    this.#restarts++
    this.#state = 'running'
  }

  describe(host: string, pid: number | undefined): ActorDescription {
    return {
      name: 'nats-server',
      kind: 'process',
      thread: `${host}.main.host`,
      state: this.#state,
      incarnation: 0,
      restarts: this.#restarts,
      mailbox: { length: 0, limit: 0, handled: 0, refused: 0 },
      last_crash: this.#lastCrash,
      summary: { pid: pid ?? null },
      children: []
    }
  }
}

export interface HostNatsOptions {
  readonly settings: HostSettings
  readonly certificate: HostCertificate | undefined
  readonly log: HostLog
  readonly metrics: Metrics
  readonly audit: HostAudit
  readonly users: readonly User[]
  readonly lives: ServerLives
  /** Called if the server cannot be restarted, or keeps crashing. */
  fail(error: Error): void
}

/** Starts the host's own nats-server, and restarts it whenever it exits. */
export async function startHostNats({
  settings,
  certificate,
  log,
  metrics,
  audit,
  users,
  lives,
  fail
}: HostNatsOptions): Promise<NatsServer> {
  const { name, cluster, bind, advertise, natsPort, routePort, monitorPort, natsServer, token } = settings
  const anyPort = (port: number) => (port === 0 ? -1 : port)
  const window = restartWindow(restartsMax, restartsPeriodMs)
  const busLog = logOf(log, 'bus')
  let hasStarted = false
  let hasJoined = false
  const binary = await findNatsServer(natsServer === '' ? process.env['CARILLON_NATS_SERVER'] : natsServer, process.env['PATH'])
  // Without credentials, any local user may change everything anyway.
  if (token !== '' && isStoppable(binary))
    busLog.warn(
      { ...binary },
      'this nats-server has a security flaw that lets other users of this machine stop it: install 2.11.17, 2.12.8 or a later release'
    )
  const data = new PinnedFiles([settings.data])
  const server = await NatsServer.start({
    binary,
    name,
    cluster,
    directory: natsDirectoryOf(settings),
    async prepare() {
      data.check()
      await certificate?.restoreCopies()
    },
    bindHost: bind,
    ports: { client: anyPort(natsPort), route: anyPort(routePort), monitor: anyPort(monitorPort) },
    routes: routesOf(settings),
    ...(certificate === undefined ? {} : { tls: await certificate.serverFiles() }),
    ...(advertise === '' ? {} : { advertise }),
    routeSecrets: routeSecretsOf(settings),
    gateway: gatewayOf(settings),
    servesOwnClients: true,
    ...(token === '' ? {} : { application: { user: 'app', password: token }, users: withCertificates(settings, users) }),
    onLog: natsComplaints(busLog, metrics, audit.trail, systemClock, () => (hasJoined ||= knowsMembers(settings))),
    onExit: exit => {
      const { code, signal, lines } = exit
      // An error during the first start is reported by `start` instead.
      if (!hasStarted) return
      lives.ended(exit)
      new KindCounters(metrics).of('nats-server').crashes.add()
      busLog.error({ code, signal, lines: lines.slice(-3) }, 'nats-server exited')
      if (window.record(systemClock.now()) === 'escalate') return fail(new Error('nats-server keeps crashing'))
      server.restart().then(
        () => {
          lives.restarted()
          busLog.info({ pid: server.pid }, 'nats-server was restarted')
        },
        (error: unknown) => fail(error instanceof Error ? error : new Error(String(error)))
      )
    }
  })
  hasStarted = true
  log.conceal([server.internal, server.door, server.system].map(({ password }) => password))
  return server
}
