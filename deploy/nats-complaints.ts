import { type Audit, noAudit } from '../api/audit/audit-trail.ts'
import { tokenUser } from '../api/client/client-options.ts'
import type { Log } from '../runtime/log.ts'
import type { Metrics } from '../runtime/metrics.ts'

const characterMax = 400
/**
 * Matches an unreachable host, or a connection that was closed during the TLS handshake. Gossip already reports the first, and it
 * is normal while all hosts start together. The second is how threads and clients find out whether this server answers.
 */
const harmless = /^Error (?:trying to connect|connecting) to .*connection refused$|TLS handshake error: EOF$/

/** No permission matches a subject with an empty part, so nats-server reports a permissions violation to the client. */
const emptyPart = /Publish Violation .*Subject "[^"]*\.kv\.[^"]*(?:\.\.[^"]*|\.)"/
const keyAdvice =
  'a client sent a key with a leading, trailing or double dot in a subject, which NATS does not deliver: send the key as base64url in the header Carillon-Key'

/**
 * Matches refused credentials or a refused certificate, with the client's address and the kind of its connection. Other errors of
 * a handshake come from health checks that only connect.
 */
const refusal =
  /^(\S+:\d+) - ([clrg])id:\d+ - (?:"[^"]*" - )?(authentication error|Authorization Violation|TLS (?:\w+ )?handshake error: .*certificate.*)/i
const doors: Readonly<Record<string, string>> = Object.freeze({ c: 'nats', l: 'nats', r: 'route', g: 'route' })

/** Matches a permissions violation by a client with valid credentials. Some servers omit the user name. */
const violation =
  /^(\S+:\d+) - cid:\d+ - (?:"[^"]*" - )?(Publish|Subscription) Violation - (?:User "([^"]*)", )?.*?Subject "([^"]*)"/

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
    const [, from, what, login, subject] = isKeyInvalid ? [] : (violation.exec(text) ?? [])
    if (from !== undefined) {
      const act = `${what} to ${JSON.stringify(subject)}`.slice(0, characterMax)
      audit.refused({ door: 'nats', act, address: withoutPort(from), user: login === undefined ? null : userOfLogin(login) })
    }
    const [, address, kind = '', why = ''] = refusal.exec(text) ?? []
    if (address !== undefined)
      audit.refused({ door: doors[kind] ?? 'nats', act: why.slice(0, characterMax), address: withoutPort(address) })
    const said = withoutCredentials(text).slice(0, characterMax)
    log[harmless.test(text) ? 'debug' : 'warn']({ said }, isKeyInvalid ? keyAdvice : 'nats-server complains')
  }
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
