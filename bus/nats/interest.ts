import { connect, type Socket } from 'node:net'
import { assert } from '../../model/assertion.ts'
import type { Credentials } from '../server/nats-config.ts'
import { covers, meets } from '../subjects/subject-pattern.ts'

/** Port for leaf nodes of a nats-server. It is on loopback, for this host's own threads. */
export interface LeafPort extends Credentials {
  readonly port: number
}

const retryMs = 500
/** The server counts as gone after this much silence; it pings every five seconds. */
const silentMsMax = 15_000
/** How long to wait for the server to close the connection. */
const closeMsMax = 500
/** Most subscriptions with wildcards or queue groups that are searched. Above it, every subject counts as subscribed. */
const patternsMax = 1_024
/** Longest line accepted: a server's greeting and each subject take one line. */
const lineCharactersMax = 65_536

/**
 * Tracks which subjects have subscribers in the account, on any server of the cluster. nats-servers tell this only to their leaf
 * nodes, so this connects as one, but neither receives nor forwards messages. Until the subscriptions are known, every subject
 * counts as subscribed.
 */
export class Interest {
  readonly #leaf: LeafPort
  readonly #name: string
  readonly #prefix: readonly string[]
  /** Relevant subjects that are subscribed without a wildcard or queue group. Each lock that has a waiter adds one. */
  readonly #named = new Set<string>()
  /** Tokens of the other relevant subjects, by subject and queue group as the server named them. */
  readonly #patterns = new Map<string, readonly string[]>()
  /** The next one is opened only after this one has closed, so all subjects above come from one connection. */
  #socket: Socket | undefined
  #timer: NodeJS.Timeout | undefined
  /** Whether the server has sent all existing subscriptions on this connection. */
  #isKnown = false
  #isClosed = false
  #rest = ''

  /**
   * @param name unique among the server's leaf nodes
   * @param prefix first tokens of the relevant subjects; others are ignored
   */
  constructor(leaf: LeafPort, name: string, prefix: string) {
    this.#leaf = leaf
    this.#name = name
    this.#prefix = prefix.split('.')
    this.#open()
  }

  /** Whether any relevant subject has a subscriber. */
  get any(): boolean {
    return !this.#isKnown || this.#patterns.size > 0 || this.#named.size > 0
  }

  /** Whether a subscriber has asked for exactly this subject. */
  isNamed(subject: string): boolean {
    return !this.#isKnown || this.#named.has(subject)
  }

  has(subject: string): boolean {
    if (this.isNamed(subject) || this.#patterns.size >= patternsMax) return true
    for (const pattern of this.#patterns.values()) if (covers(pattern, subject)) return true
    return false
  }

  /** Resolves once the server has closed the connection as well. The server logs an error if its last lines are not read. */
  async close(): Promise<void> {
    this.#isClosed = true
    clearTimeout(this.#timer)
    const socket = this.#socket
    if (socket === undefined || socket.destroyed) return
    socket.setTimeout(closeMsMax)
    await new Promise(resolve => socket.once('close', resolve).end())
  }

  #open(): void {
    assert(this.#socket?.destroyed !== false, 'there is one leaf connection at a time')
    const { port, user, password } = this.#leaf
    const name = this.#name
    const socket = connect({ port, host: '127.0.0.1', noDelay: true, timeout: silentMsMax })
    this.#socket = socket
    socket.unref()
    socket.on('data', chunk => this.#take(chunk.toString('latin1')))
    socket.on('timeout', () => socket.destroy())
    socket.on('error', () => {})
    socket.on('close', () => this.#lost())
    const login = { user, pass: password, name, server_id: name, cluster: name, version: '2.9.0', headers: true }
    socket.write(`CONNECT ${JSON.stringify(login)}\r\nPING\r\n`)
  }

  #lost(): void {
    this.#isKnown = false
    this.#named.clear()
    this.#patterns.clear()
    this.#rest = ''
    if (!this.#isClosed) this.#timer = setTimeout(() => this.#open(), retryMs).unref()
  }

  #take(text: string): void {
    const lines = (this.#rest + text).split('\r\n')
    this.#rest = lines.pop() ?? ''
    for (const line of lines) this.#hear(line)
    if (this.#rest.length > lineCharactersMax) this.#socket?.destroy()
  }

  #hear(line: string): void {
    const [verb, subject = '', group = ''] = line.split(' ')
    const tokens = subject.split('.')
    if (verb === 'PING') this.#socket?.write('PONG\r\n')
    // The server sends the existing subscriptions before this PONG.
    else if (verb === 'PONG') this.#isKnown = true
    else if (verb === 'LS+' && meets(tokens, this.#prefix)) {
      if (group === '' && !tokens.includes('*') && !tokens.includes('>')) this.#named.add(subject)
      else this.#patterns.set(`${subject} ${group}`, tokens)
    } else if (verb === 'LS-') {
      if (group === '') this.#named.delete(subject)
      this.#patterns.delete(`${subject} ${group}`)
    }
  }
}
