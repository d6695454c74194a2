import t from 'tap'
import type { LogLineShown, LogShown } from '../../../ops/log/log.ts'
import { FollowedLog } from '../../../ops/log/followed-log.ts'

/** Hosts that say something now and then, and sometimes do not answer. */
class Speakers {
  readonly said: { readonly atMs: number; readonly line: LogLineShown }[] = []
  readonly silent = new Set<string>()

  say(host: string, atMs: number): void {
    const id = this.said.length + 1
    this.said.push({
      atMs,
      line: { id, at: '', host, level: 'info', part: 'host', text: `${host} ${id}`, request: null, fields: {} }
    })
  }

  answer(nowMs: number, ageMs: number | undefined): LogShown {
    const found = this.said.filter(({ atMs, line }) => !this.silent.has(line.host) && nowMs - atMs <= (ageMs ?? 1_000))
    const hosts = ['a', 'b'].map(host => ({ host, reached: !this.silent.has(host) }))
    return { lines: found.map(({ line }) => line).toReversed(), more: false, hosts }
  }
}

t.test(
  'followed log: a host is silent for minutes, then answers → each line is returned once, also those of that time',
  async t => {
    const hosts = new Speakers()
    const followed = new FollowedLog()
    const shown: string[] = []
    let longestMs = 0
    for (let nowMs = 10_000; nowMs < 400_000; nowMs += 2_000) {
      hosts.say('a', nowMs - 100)
      if (nowMs % 6_000 === 0) hosts.say('b', nowMs - 1_900)
      if (nowMs === 50_000) hosts.silent.add('b')
      if (nowMs === 300_000) hosts.silent.clear()
      const ageMs = followed.ageMs(nowMs)
      if (nowMs > 60_000 && nowMs < 300_000) longestMs = Math.max(longestMs, ageMs!)
      shown.push(...followed.take(hosts.answer(nowMs, ageMs), nowMs, ageMs).map(({ text }) => text))
      t.same(followed.silent, [...hosts.silent])
    }
    t.same(shown.toSorted(), hosts.said.map(({ line }) => line.text).toSorted())
    t.equal(longestMs, 4_000, 'a silent host does not make the others repeat their lines')
  }
)

t.test(
  'followed log: two hosts leave the cluster, one of them silent → queries stay short, and neither counts as silent',
  async t => {
    const followed = new FollowedLog()
    const answer = (...hosts: LogShown['hosts']): LogShown => ({ lines: [], more: false, hosts })
    const staying = { host: 'a', reached: true }
    followed.take(answer(staying, { host: 'b', reached: true }, { host: 'c', reached: false }), 0, undefined)
    for (let nowMs = 1_000; nowMs <= 60_000; nowMs += 1_000) followed.take(answer(staying), nowMs, followed.ageMs(nowMs))
    t.equal(followed.ageMs(61_000), 3_000)
    t.same(followed.silent, [])
  }
)
