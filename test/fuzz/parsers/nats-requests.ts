import assert from 'node:assert/strict'
import { Duplex } from 'node:stream'
import type { Socket } from 'node:net'
import { headersOf } from '../../../api/nats/connection.ts'
import { kvRequestOf } from '../../../api/nats/kv-request.ts'
import type { EndpointAccount } from '../../../bus/links/endpoint-account.ts'
import { EndpointConnection } from '../../../bus/links/endpoint-connection.ts'
import { type LinkCommands, LinkParser, LinkProtocolError, ServerParser } from '../../../bus/links/link-parser.ts'
import { LinkWatch } from '../../../bus/links/link-watch.ts'
import { WireMessage } from '../../../bus/nats/nats-wire.ts'
import {
  isInboxSubject,
  isSubjectTail,
  parseChangesSubject,
  parseKvSubject,
  undeliveredBatch
} from '../../../bus/subjects/subject.ts'
import { SubscriptionTable } from '../../../bus/links/subscription-table.ts'
import { encodeContext } from '../../../model/causal-context.ts'
import { isFault } from '../../../model/fault.ts'
import { limits } from '../../../model/limits.ts'
import type { Draw } from '../draw.ts'
import { fuzzed, type FuzzedParser } from '../fuzzed-parser.ts'

const lineEnd = '\r\n'
const headerNames = [
  'Carillon-Key',
  'Carillon-Context',
  'Carillon-R',
  'Carillon-Timeout',
  'Carillon-Accept',
  'Carillon-TTL'
] as const
const context = encodeContext({ vector: [2 ** 20, 7], cloud: [] })

/** What any NATS client can send to a host. */
export const natsParsers: readonly FuzzedParser[] = [
  fuzzed<Buffer>({
    name: 'NATS protocol',
    covers: ['bus/links/link-parser.ts'],
    make: protocol,
    call: bytes => sameInChunks(bytes, 'client')
  }),
  fuzzed<Buffer>({
    name: 'NATS protocol of servers',
    covers: ['bus/links/link-parser.ts', 'bus/nats/nats-wire.ts'],
    make: serverProtocol,
    call: bytes => sameInChunks(bytes, 'server')
  }),
  fuzzed<Buffer>({
    name: 'NATS connection',
    share: 0.2,
    covers: ['bus/links/endpoint-connection.ts'],
    make: protocol,
    call: connection
  }),
  fuzzed<Buffer>({
    name: 'NATS request',
    covers: ['api/nats/kv-request.ts', 'api/nats/connection.ts', 'api/request-options.ts', 'api/key-text.ts'],
    make: draw => Buffer.from(`${subject(draw)}${lineEnd}${headerBlock(draw)}${draw.text()}`),
    call(bytes) {
      const start = bytes.indexOf(lineEnd)
      const end = bytes.indexOf(lineEnd + lineEnd, start)
      const size = end < 0 ? 0 : end + 4 - start - 2
      return requestOf(bytes.subarray(0, Math.max(0, start)).toString(), bytes.subarray(start + 2), size)
    }
  }),
  fuzzed<string>({
    name: 'NATS subject',
    covers: ['bus/subjects/subject.ts'],
    make: subject,
    call(text) {
      undeliveredBatch(text)
      isSubjectTail(text)
      isInboxSubject({ cluster: 'carillon', door: 'a' }, text)
      return parseChangesSubject('carillon', text) ?? parseKvSubject('carillon', text)
    }
  })
]

function requestOf(about: string, bytes: Buffer, headerBytes: number): unknown {
  const block = headerBytes > 0 ? bytes.subarray(0, headerBytes) : undefined
  const message = new WireMessage(1, about, '', bytes.subarray(block?.length), block, { publish() {} })
  const headers = headersOf(message)
  return isFault(headers)
    ? headers
    : kvRequestOf('carillon', parseKvSubject('carillon', about), headers, message.data, limits.pairBytesDefault)
}

function subject(draw: Draw): string {
  const operation = draw.pick(['get', 'put', 'create', 'delete', 'update', 'batch', 'set', 'touch', 'changes', 'jobs'])
  const user = draw.chance(0.2) ? '@alice.' : ''
  return draw.chance(0.1) ? 'carillon.a.host-1.data-0.!.host-2.data-0' : `carillon.kv.${user}${operation}.users.${draw.token(9)}`
}

function headerBlock(draw: Draw): string {
  const values: Readonly<Record<(typeof headerNames)[number], string>> = {
    'Carillon-Key': 'YWJj',
    'Carillon-Context': context,
    'Carillon-R': String(draw.below(18)),
    'Carillon-Timeout': String(draw.whole()),
    'Carillon-Accept': draw.pick(['siblings', 'newest', 'sibling=3']),
    'Carillon-TTL': String(draw.whole())
  }
  const lines = draw.list(3, () => draw.pick(headerNames)).map(name => `${name}: ${values[name]}${lineEnd}`)
  return `NATS/1.0${lineEnd}${lines.join('')}${draw.chance(0.1) ? `${draw.text(1)}:x${lineEnd}` : ''}${lineEnd}`
}

function protocol(draw: Draw): Buffer {
  const parts = [`CONNECT {"verbose":${draw.chance(0.2)},"headers":true,"no_responders":true,"name":"a"}`]
  for (let left = draw.below(6); left > 0; left--) {
    const payload = draw.text()
    const size = Buffer.byteLength(payload)
    const head = headerBlock(draw)
    const headSize = Buffer.byteLength(head)
    const about = `${subject(draw)} _INBOX.abcdefghijklmnopqrstuv.1`
    parts.push(
      draw.pick([
        'PING',
        'pong',
        'SUB _INBOX.abcdefghijklmnopqrstuv.* 1',
        'SUB carillon.event.> q 2',
        'UNSUB 1 5',
        `PUB ${about} ${size}${lineEnd}${payload}`,
        `HPUB ${about} ${headSize} ${headSize + size}${lineEnd}${head}${payload}`
      ])
    )
  }
  return Buffer.from(parts.join(lineEnd) + lineEnd)
}

function serverProtocol(draw: Draw): Buffer {
  const parts = draw.list(6, () => {
    const [head, payload] = [headerBlock(draw), draw.text()]
    const [headSize, size] = [Buffer.byteLength(head), Buffer.byteLength(payload)]
    const about = `${subject(draw)} ${draw.below(99)}${draw.pick(['', ' _INBOX.abcdefghijklmnopqrstuv.1'])}`
    return draw.pick([
      'PING',
      '+OK',
      'INFO {"ldm":true}',
      "-ERR 'Stale Connection'",
      `MSG ${about} ${size}${lineEnd}${payload}`,
      `HMSG ${about} ${headSize} ${headSize + size}${lineEnd}${head}${payload}`
    ])
  })
  return Buffer.from(parts.join(lineEnd) + lineEnd)
}

function sameInChunks(bytes: Buffer, sender: 'client' | 'server'): unknown {
  const whole = commandsIn(bytes, bytes.length, sender)
  assert.deepEqual(commandsIn(bytes, 1 + (bytes.length % 61), sender), whole, 'the same in chunks of any size')
  return whole.length > 0 ? whole : undefined
}

/** The commands in a stream that arrives in chunks of a size, then the error that ended it. */
function commandsIn(bytes: Buffer, chunkBytes: number, sender: 'client' | 'server'): readonly unknown[] {
  const heard: unknown[] = []
  const note =
    (name: string) =>
    (...given: readonly unknown[]): void =>
      void heard.push([name, ...given.map(each => (each instanceof Uint8Array ? Buffer.from(each).toString('latin1') : each))])
  const commands: LinkCommands = {
    connect: note('connect'),
    ping: note('ping'),
    pong: note('pong'),
    subscribe: note('subscribe'),
    unsubscribe: note('unsubscribe'),
    publish: note('publish')
  }
  const parser =
    sender === 'client'
      ? new LinkParser(commands)
      : new ServerParser({ info: note('info'), error: note('error'), message: note('message'), ...commands })
  parser.payloadBytesMax = limits.linkPayloadBytesMax
  try {
    for (let at = 0; at < bytes.length; at += chunkBytes) parser.take(bytes.subarray(at, at + chunkBytes))
  } catch (error) {
    if (!(error instanceof LinkProtocolError)) throw error
    heard.push(error.message)
  }
  return heard
}

const anybody: EndpointAccount = {
  credentials: undefined,
  subject: 'carillon.c.a.data-0.~',
  isInbox: subject => subject.startsWith('_INBOX.'),
  isOpen: () => true,
  take: () => {},
  requests: {
    mayPublish: subject => subject.startsWith('carillon.kv.'),
    mayHear: subject => subject.startsWith('_INBOX.'),
    take: ({ subject, headers, payload }) => {
      const head = headers ?? Buffer.alloc(0)
      requestOf(subject, Buffer.concat([head, payload]), headers === undefined ? -1 : head.length)
      return subject.includes('get')
    }
  }
}

/** A whole connection. @returns what the host sent; undefined if it ended the connection */
async function connection(bytes: Buffer): Promise<string | undefined> {
  let said = ''
  let hasFailed = false
  const socket = new Duplex({
    read() {},
    write(chunk: Buffer, _, done) {
      said += chunk.toString('latin1')
      done()
    }
  })
  const subscriptions = new SubscriptionTable<EndpointConnection>()
  const accepted = new EndpointConnection({
    socket: socket as Socket,
    name: 'a',
    secure: undefined,
    accountOf: () => anybody,
    subscriptions,
    watch: new LinkWatch(),
    admitted: () => {},
    ended: error => {
      hasFailed = error !== undefined
    }
  })
  socket.emit('data', bytes)
  accepted.end()
  await Promise.resolve()
  socket.destroy()
  assert.equal(subscriptions.size, 0, 'nothing of the connection is left')
  return hasFailed ? undefined : said
}
