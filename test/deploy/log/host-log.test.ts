import { Writable } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { logToErrors, unreadBytesMax } from '../../../deploy/configuration/log-output.ts'
import { HostLog } from '../../../ops/log/host-log.ts'
import { levelsOf } from '../../../deploy/host.ts'
import { limits } from '../../../model/limits.ts'
import type { LogQuery } from '../../../model/log/log-line.ts'
import type { Log, LogFields } from '../../../runtime/log.ts'
import { VirtualClock } from '../../../runtime/time/virtual-clock.ts'
import { fits } from '../../patterns.ts'

interface Written {
  readonly level: string
  readonly fields: LogFields
  readonly text: string
}

function recorded(): Log & { readonly written: Written[] } {
  const written: Written[] = []
  const at = (level: string) => (fields: LogFields, text: string) => void written.push({ level, fields, text })
  return { written, debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
}

const all: LogQuery = { oldestMs: 1e15, newestMs: -1e15, level: 'debug', part: '', text: '', linesMax: 1_000 }

t.test('host log: secrets in texts, names, nested values and headers → no line that is written or kept has one', async t => {
  const output = recorded()
  const log = new HostLog(output, levelsOf({ logLevel: 'info', logParts: [] }), new VirtualClock())
  const secrets = ['token-of-the-cluster', 'quoted"and\\slashed', 'route-secret']
  log.conceal([...secrets, ''])
  const key = '-----BEGIN PRIVATE KEY-----\nMIIEvQ\n-----END PRIVATE KEY-----'
  const fields = {
    token: secrets[0],
    settings: { clusterSecret: secrets[1], join: [`nats-route://app:${secrets[2]}@10.0.0.7:7620`] },
    url: 'https://admin:hunter2@example.com/path',
    headers: { Authorization: 'Bearer of-another-cluster', proxy: 'Basic YWRtaW46aHVudGVyMg==' },
    key,
    host: 'host-2'
  }
  log.error(fields, `could not connect to nats://app:${secrets[0]}@h with ${secrets[1]}`)
  log.info({}, 'a user at //example.com, and a bearer of news')
  const shown = JSON.stringify([output.written, log.find(all)])
  for (const secret of [...secrets, 'and\\\\slashed', 'hunter2', 'of-another-cluster', 'YWRtaW46', 'MIIEvQ'])
    t.notOk(shown.includes(secret), secret)
  fits(t, output.written[0], { level: 'error', fields: { host: 'host-2', token: '…', url: 'https://…@example.com/path' } })
  t.equal(output.written[1]!.text, 'a user at //example.com, and a bearer of news', 'other texts are unchanged')
})

t.test(
  'host log: a secret of digits in a number, and one that an escape resembles → the line is written, without the first',
  async t => {
    const output = recorded()
    const log = new HostLog(output, levelsOf({ logLevel: 'info', logParts: [] }), new VirtualClock())
    log.conceal(['12345678', 'nsecret-word'])
    log.warn({ bytes: 9_123_456_789, small: 7, said: 'a\nsecret-word' }, 'a line')
    t.strictSame(output.written[0]!.fields, { bytes: '9…9', small: 7, said: 'a\nsecret-word' })
  }
)

t.test('host log: part, request, long and unusual values → the record has them within its limits', async t => {
  const output = recorded()
  const clock = new VirtualClock()
  clock.advance(1_000)
  const log = new HostLog(output, levelsOf({ logLevel: 'info', logParts: [] }), clock)
  const loop: Record<string, unknown> = {}
  loop['self'] = loop
  log.warn({ part: 'vnode', request: 'req-1', thread: 'data-0', stack: 'x'.repeat(20_000) }, 'y'.repeat(5_000))
  log.info({ part: 'of a later release', loop, big: 1n, keys: 3 }, 'unusual')
  log.debug({}, 'a detail')
  const { lines } = log.find(all)
  fits(t, lines, [
    { id: clock.wallMs() * 1_000, atMs: clock.wallMs(), level: 'warn', part: 'vnode', request: 'req-1' },
    { id: clock.wallMs() * 1_000 + 1, part: 'host', request: null }
  ])
  t.equal(lines.length, 2, 'without details')
  t.equal(lines[0]!.text.length, 2_001)
  const kept = JSON.parse(lines[0]!.fields)
  fits(t, kept, { cut: true, thread: 'data-0' })
  t.equal(kept.stack.length, 4_001)
  fits(t, JSON.parse(lines[1]!.fields), { loop: '[object Object]', big: '1', keys: 3 })
  t.equal((output.written[0]!.fields['stack'] as string).length, 20_000, 'the written line is whole')
  t.same(
    output.written.map(({ level }) => level),
    ['warn', 'info']
  )
})

t.test('host log: a part at debug for a minute → its details are sent, written and kept; then as configured again', async t => {
  const output = recorded()
  const clock = new VirtualClock()
  const log = new HostLog(output, levelsOf({ logLevel: 'warn', logParts: ['bus=error'] }), clock)
  const said = (): readonly string[] => output.written.splice(0).map(({ text }) => text)
  const speak = (): void => {
    log.debug({ part: 'vnode' }, 'a detail')
    log.info({ part: 'vnode' }, 'news')
    log.warn({ part: 'bus' }, 'odd')
    clock.advance(limits.logRepeatMsMin + limits.logRepeatMsMax)
  }
  speak()
  t.same(said(), [])
  t.notOk(log.threadLevel.includes('debug'))
  t.ok(log.threadLevel.includes('info'), 'lines from info up are kept')
  t.equal(log.find(all).lines.length, 2)
  const levels = log.changeLevels({ levels: { vnode: 'debug', bus: null }, forMs: 100_000 })
  fits(
    t,
    levels.find(({ part }) => part === 'vnode'),
    { level: 'debug', isChanged: true, untilMs: clock.wallMs() + 100_000 }
  )
  fits(
    t,
    levels.find(({ part }) => part === 'bus'),
    { level: 'error', isChanged: false, untilMs: null }
  )
  t.ok(log.threadLevel.includes('debug'))
  speak()
  t.same(said(), ['a detail', 'news'])
  speak()
  t.same(said(), ['a detail', 'news'])
  speak()
  t.same(said(), [], 'the time is over')
  t.notOk(log.threadLevel.includes('debug'), 'threads keep their details to themselves again')
})

t.test('host log: a line a second for 15 s → once, then its count with its times; at the end, the rest', async t => {
  const output = recorded()
  const clock = new VirtualClock()
  const log = new HostLog(output, levelsOf({ logLevel: 'info', logParts: [] }), clock)
  for (let second = 0; second < 15; second++) {
    log.warn({ host: 'host-2', took_ms: second, request: `req-${second}`, error: `no route after ${second} tries` }, 'odd')
    clock.advance(1_000)
  }
  log.close()
  log.warn({ host: 'host-2', took_ms: 15, error: 'no route after 15 tries' }, 'odd')
  const start = clock.wallMs() - 15_000
  const at = (second: number): string => new Date(start + second * 1_000).toISOString()
  fits(
    t,
    output.written.map(({ fields }) => fields),
    [
      { took_ms: 0 },
      { took_ms: 9, repeated: 9, first: at(1), last: at(9), error: 'no route after 9 tries' },
      { took_ms: 14, repeated: 5, first: at(10), last: at(14) },
      { took_ms: 15 }
    ]
  )
  t.equal(log.find(all).lines.length, 4)
})

t.test(
  'host log: its output fails, or is not read → lines are dropped and counted, and stay in memory with one warning',
  async t => {
    const failing = new Writable({ write: (_line, _encoding, done) => done(new Error('no space left')) })
    const unread = new Writable({ write() {} })
    unread.write(Buffer.alloc(unreadBytesMax + 1))
    for (const errors of [failing, unread]) {
      const output = logToErrors({ name: 'a', logFormat: 'text' }, errors)
      const log = new HostLog(output, levelsOf({ logLevel: 'info', logParts: [] }), new VirtualClock())
      log.info({}, 'one')
      log.info({}, 'two')
      await nextTurn()
      t.equal(log.lostLines, 3)
      t.strictSame(
        log
          .find(all)
          .lines.map(({ level }) => level)
          .sort(),
        ['info', 'info', 'warn']
      )
    }
    t.equal(unread.writableLength, unreadBytesMax + 1)
  }
)
