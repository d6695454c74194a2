import { type Audit, noAudit } from '../../ops/audit/audit-trail.ts'
import { tokenUser } from '../../api/client/client-options.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics.ts'

const characterMax = 400
const harmless = [
  // Gossip already reports an unreachable host, and it is normal while all hosts start together.
  /^Error (?:trying to connect|connecting) to .*connection refused$/,
  // This is how threads and clients find out whether this server answers.
  /TLS handshake error: EOF$/,
  // A server of 2.9 has only one route to each other server, and a newer one then uses that for all accounts.
  /^\S+ - rid:\d+ - .*Not possible to have a dedicated route for account/
]

/** No permission matches a subject with an empty part, so nats-server reports a permissions violation to the client. */
const emptyPart = /Publish Violation .*Subject "[^"]*\.kv\.[^"]*(?:\.\.[^"]*|\.)"/
const keyAdvice =
  'a client sent a key with a leading, trailing or double dot in a subject, which NATS does not deliver: send the key as base64url in the header Carillon-Key'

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
export function natsComplaints(log: Log, metrics: Metrics, audit: Audit = noAudit): (line: string) => void {
  const count = metrics.counter('nats_errors_total', 'Errors that the host’s own nats-server logged')
  return line => {
    const text = /\[(?:ERR|FTL)\] (.*)$/.exec(line)?.[1]
    if (text === undefined) return
    count.add()
    const isKeyInvalid = emptyPart.test(text)
    if (!isKeyInvalid) noteRefusal(audit, text)
    const said = withoutCredentials(text).slice(0, characterMax)
    log[harmless.some(each => each.test(text)) ? 'debug' : 'warn']({ said }, isKeyInvalid ? keyAdvice : 'nats-server complains')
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
