import { deepStrictEqual } from 'node:assert/strict'
import t from 'tap'
import { type LinkCommands, LinkParser, LinkProtocolError } from '../../bus/links/link-parser.ts'
import { limits } from '../../model/limits.ts'
import fc from '../properties.ts'
import { throwsWith } from '../patterns.ts'

class RecordedCommands implements LinkCommands {
  readonly commands: unknown[] = []
  connect = (options: Readonly<Record<string, unknown>>): void => void this.commands.push(['connect', options])
  ping = (): void => void this.commands.push(['ping'])
  pong = (): void => void this.commands.push(['pong'])
  subscribe = (...parts: unknown[]): void => void this.commands.push(['subscribe', ...parts])
  unsubscribe = (...parts: unknown[]): void => void this.commands.push(['unsubscribe', ...parts])
  publish = (subject: string, reply: string, payload: Uint8Array): void =>
    void this.commands.push(['publish', subject, reply, Buffer.from(payload).toString('hex')])
}

function parser(): { readonly recorded: RecordedCommands; readonly parser: LinkParser } {
  const recorded = new RecordedCommands()
  const made = new LinkParser(recorded)
  made.payloadBytesMax = limits.linkPayloadBytesMax
  return { recorded, parser: made }
}

const subject = fc.stringMatching(/^[A-Za-z0-9_.~-]{1,40}$/)
const payload = fc.uint8Array({ maxLength: 60 }).map(bytes => Buffer.from(bytes))
const headers = Buffer.from('NATS/1.0\r\nA: b\r\n\r\n')
const command = fc.oneof(
  fc.constantFrom(
    { text: Buffer.from('PING\r\n'), means: ['ping'] },
    { text: Buffer.from('pong\r\n'), means: ['pong'] },
    { text: Buffer.from('CONNECT {"verbose":false,"user":"ä"}\r\n'), means: ['connect', { verbose: false, user: 'ä' }] },
    { text: Buffer.from('SUB a.b 7\r\n'), means: ['subscribe', 'a.b', undefined, '7'] },
    { text: Buffer.from('SUB a.b group 7\r\n'), means: ['subscribe', 'a.b', 'group', '7'] },
    { text: Buffer.from('UNSUB 7\r\n'), means: ['unsubscribe', '7', undefined] },
    { text: Buffer.from('UNSUB 7 3\r\n'), means: ['unsubscribe', '7', 3] }
  ),
  fc.record({ subject, payload, reply: fc.option(subject, { nil: '' }), hasHeaders: fc.boolean() }).map(message => {
    const { payload: body, reply, hasHeaders } = message
    const size = hasHeaders ? `${headers.length} ${headers.length + body.length}` : `${body.length}`
    const line = `${hasHeaders ? 'HPUB' : 'PUB'} ${message.subject} ${reply === '' ? '' : `${reply} `}${size}\r\n`
    return {
      text: Buffer.concat([Buffer.from(line), ...(hasHeaders ? [headers] : []), body, Buffer.from('\r\n')]),
      means: ['publish', message.subject, reply, body.toString('hex')]
    }
  })
)

t.test('link parser: any commands in chunks of any size → each is parsed once, in order', async t => {
  fc.assert(
    fc.property(
      fc.array(command, { maxLength: 12 }),
      fc.array(fc.integer({ min: 1, max: 50 }), { minLength: 1 }),
      (commands, cuts) => {
        const { recorded, parser: made } = parser()
        const text = Buffer.concat(commands.map(each => each.text))
        for (let at = 0, turn = 0; at < text.length; turn++) {
          const size = cuts[turn % cuts.length] as number
          made.take(Buffer.from(text.subarray(at, at + size)))
          at += size
        }
        deepStrictEqual(
          recorded.commands,
          commands.map(each => each.means)
        )
      }
    ),
    { numRuns: 300 }
  )
  t.pass()
})

t.test('link parser: random bytes → commands or a LinkProtocolError', async () => {
  const piece = fc.oneof(
    fc.uint8Array({ maxLength: 20 }).map(bytes => Buffer.from(bytes)),
    fc
      .constantFrom('PUB ', 'HPUB a 5 3\r\n', 'SUB ', 'CONNECT ', '{', '\r\n', '\n', 'a ', '-1', '99999999999999999')
      .map(text => Buffer.from(text))
  )
  fc.assert(
    fc.property(fc.array(piece, { maxLength: 20 }), pieces => {
      const { parser: made } = parser()
      try {
        for (const each of pieces) made.take(each)
      } catch (error) {
        if (!(error instanceof LinkProtocolError)) throw error
      }
    }),
    { numRuns: 2_000 }
  )
  t.pass()
})

t.test('link parser: a line or payload over its limit, a wrong length or an unknown command → LinkProtocolError', async t => {
  for (const [bytes, why] of [
    ['x'.repeat(limits.linkLineBytesMax + 1), /a line is over 4096 bytes/],
    [`PUB a ${limits.linkPayloadBytesMax + 1}\r\n`, /not a number from 0 to 1048576/],
    ['PUB a 1\r\nxyz\r\n', /does not end at its declared size/],
    ['HPUB a 9 3\r\n', /9 is not a number from 0 to 3/],
    ['CONNECT 7\r\n', /is not a JSON object/],
    ['GET / HTTP/1.1\r\n', /Unknown Protocol Operation/]
  ] as const)
    throwsWith(t, () => parser().parser.take(Buffer.from(bytes)), { name: 'LinkProtocolError', message: why }, bytes.slice(0, 20))
  const unauthenticated = new LinkParser(new RecordedCommands())
  t.throws(() => unauthenticated.take(Buffer.from('PUB a 1\r\n')), /not a number from 0 to 0/, 'no payload before a login')
})
