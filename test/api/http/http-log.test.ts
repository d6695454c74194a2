import t, { type Test } from 'tap'
import type { LogLevelsShown } from '../../../ops/log/log-levels.ts'
import type { LogShown } from '../../../ops/log/log.ts'
import type { LogLine } from '../../../model/log/log-line.ts'
import { PartLevels } from '../../../model/log/part-levels.ts'
import { HostLog } from '../../../ops/log/host-log.ts'
import { RecentLines } from '../../../ops/log/recent-lines.ts'
import { silentLog } from '../../../runtime/log.ts'
import { backgroundClock } from '../../../runtime/time/system-clock.ts'
import { fits } from '../../patterns.ts'
import { httpClusterRig, problemOf } from './http-rig.ts'

/** A door whose hosts have logs. */
async function logRig(t: Test) {
  const rig = await httpClusterRig(t)
  const logs = new Map([...rig.store.hosts.keys()].map(host => [host, new RecentLines()]))
  rig.store.inspect(host => {
    const log = new HostLog(silentLog, new PartLevels('info'), backgroundClock)
    return { log: query => logs.get(host)!.find(query, Date.now()), logLevels: change => log.changeLevels(change) }
  })
  return { ...rig, logs }
}

function say(logs: ReadonlyMap<string, RecentLines>, host: string, secondsAgo: number, more: Partial<LogLine> = {}): void {
  const atMs = Date.now() - secondsAgo * 1_000
  const line = {
    id: atMs * 1_000,
    atMs,
    level: 'info',
    part: 'host',
    text: `${host} said this`,
    request: null,
    fields: '{}'
  } as const
  logs.get(host)!.add({ ...line, ...more })
}

t.test('log: all hosts → the newest lines first; one hangs → it is named, and the others’ lines are shown', async t => {
  const { ask, store, logs } = await logRig(t)
  say(logs, 'a', 30)
  say(logs, 'b', 20, { level: 'warn', part: 'bus', fields: '{"url":"nats://h"}', request: 'req-1' })
  say(logs, 'c', 10)
  const search = async (query: string): Promise<LogShown> => (await ask('GET', `/api/v1/log${query}`)).json()
  const hostsIn = ({ lines }: LogShown): string => lines.map(({ host }) => host).join('')
  t.equal(hostsIn(await search('')), 'cba')
  fits(t, await search('?level=warn'), { lines: [{ host: 'b', part: 'bus', request: 'req-1', fields: { url: 'nats://h' } }] })
  t.equal(hostsIn(await search('?since=25s')), 'cb')
  t.equal(hostsIn(await search(`?until=${new Date(Date.now() - 15_000).toISOString()}`)), 'ba')
  t.equal(hostsIn(await search('?text=NATS:')), 'b')
  fits(t, await search('?limit=1'), { lines: [{ host: 'c' }], more: true })
  fits(t, await search('?host=a'), { lines: [{ host: 'a' }], more: false, hosts: [{ host: 'a', reached: true }] })
  store.kill('b')
  const rest = await search('')
  t.equal(hostsIn(rest), 'ca')
  t.same(rest.hosts, [
    { host: 'a', reached: true },
    { host: 'b', reached: false },
    { host: 'c', reached: true }
  ])
})

t.test('log: an unknown host, level, part or parameter, a wrong time or number → refused, with what is expected', async t => {
  const { ask } = await logRig(t)
  for (const [query, status, named] of [
    ['host=zz', 404, /a, b, c/],
    ['level=loud', 400, /debug, info, warn, error/],
    ['part=engine', 400, /host, membership, coordinator/],
    ['since=yesterday', 400, /since is "yesterday".*10m/],
    ['since=1w', 400, /since/],
    ['limit=0', 400, /from 1 to 1000/],
    ['grep=x', 400, /"grep" is unknown.*text/],
    ['text=a&text=b', 400, /once/]
  ] as const) {
    const answer = await ask('GET', `/api/v1/log?${query}`)
    t.equal(answer.statusCode, status, query)
    fits(t, problemOf(answer)['detail'], named, query)
  }
})

t.test('log: more text than an answer may have → as many of the newest lines as fit', async t => {
  const { ask, logs } = await logRig(t)
  for (const host of ['a', 'b', 'c'])
    for (let second = 0; second < 200; second++) say(logs, host, second, { text: 'é'.repeat(2_000) })
  const answer = await ask('GET', '/api/v1/log?limit=1000')
  t.ok(answer.rawPayload.length < 800_000, `${answer.rawPayload.length} bytes`)
  t.equal(answer.json().more, true)
})

t.test('log levels: a part of one host, then all of them → each host tells its levels; a silent one is named', async t => {
  const { ask, store } = await logRig(t)
  const levelOf = ({ hosts }: LogLevelsShown, host: string, part: string): unknown =>
    hosts.find(each => each.host === host)?.levels.find(each => each.part === part)
  const changed = await ask('PUT', '/api/v1/log/levels?host=b', { levels: { vnode: 'debug' }, for: '10m' })
  t.equal(changed.statusCode, 200)
  fits(t, levelOf(changed.json(), 'b', 'vnode'), { level: 'debug', changed: true, until: /^20/ })
  store.kill('c')
  const all = (await ask('PUT', '/api/v1/log/levels', { levels: { all: 'warn', vnode: 'default' } })).json<LogLevelsShown>()
  t.same(levelOf(all, 'a', 'bus'), { part: 'bus', level: 'warn', changed: true, until: null })
  t.same(levelOf(all, 'b', 'vnode'), { part: 'vnode', level: 'info', changed: false, until: null })
  fits(t, all.hosts[2], { host: 'c', reached: false, levels: [] })
  t.same((await ask('GET', '/api/v1/log/levels')).json(), all)
})

t.test('log levels: an unknown part or level, a wrong time, no levels → refused, and nothing changes', async t => {
  const { ask } = await logRig(t)
  for (const [body, named] of [
    [{}, /"levels" is missing/],
    [{ levels: {} }, /"levels" is missing/],
    [{ levels: { engine: 'debug' } }, /"engine": expected all, host/],
    [{ levels: { bus: 'debug', vnode: 'loud' } }, /vnode is "loud": expected debug/],
    [{ levels: { bus: 'debug' }, for: '8d' }, /at most 7 days/],
    [{ levels: { bus: 'debug' }, for: '2026-01-01' }, /duration/],
    [{ levels: { bus: 'debug' }, for: 60 }, /"for"/]
  ] as const) {
    const answer = await ask('PUT', '/api/v1/log/levels', body)
    t.equal(answer.statusCode, 400, JSON.stringify(body))
    fits(t, problemOf(answer)['detail'], named)
  }
  const { hosts } = (await ask('GET', '/api/v1/log/levels')).json<LogLevelsShown>()
  t.notOk(hosts.some(({ levels }) => levels.some(({ changed }) => changed)))
})
