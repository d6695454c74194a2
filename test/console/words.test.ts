import t from 'tap'
import type { HostShown } from '../../ops/cluster/cluster.ts'
import type { WorkShown } from '../../ops/repair/work.ts'
import { changeWords, joinEstimate, marginWords } from '../../console/model/plan-words.ts'
import { notableWork, waitWords, workSentence, workWords } from '../../console/model/work-words.ts'
import type { Member } from '../../model/membership/membership.ts'
import { ringOf } from '../../model/ring/ring.ts'
import { defaultZone, seated } from '../../model/ring/teams.ts'
import { newHost } from '../model/members.ts'

t.test('a change of a plan → what happens, in words', async t => {
  t.equal(changeWords({ change: 'join', host: 'd' }), 'd joins')
  t.equal(changeWords({ change: 'leave', host: 'a' }), 'a leaves')
  t.equal(changeWords({ change: 'weight', host: 'a', weight: 2 }), 'a gets the weight 2')
  t.equal(changeWords({ change: 'replace', host: 'd', replaces: 'a\u202e' }), 'd replaces a\\u{202e}')
  t.match(marginWords(-1), /cannot be read or written/)
  t.match(marginWords(0), /not if another host fails/)
  t.match(marginWords(2), /even if 2 other hosts fail/)
})

t.test('a new host joins → its share by weight, in its datacenter', async t => {
  const host = (name: string, dc: string, partitions: number) =>
    ({ name, dc, zone: 'z', weight: 1, partitions }) as unknown as HostShown
  const hosts = [host('a', 'x', 256), host('b', 'x', 256), host('c', 'x', 256), host('d', 'y', 256), host('e', 'x', 0)]
  const ring = { partitions: 256, replicas: 3 }
  t.strictSame(joinEstimate(hosts, 'x', 1, ring), { replicas: 192, total: 768 })
  t.strictSame(joinEstimate(hosts, 'x', 100, ring), { replicas: 256, total: 768 }, 'at most one replica of each partition')
  t.equal(joinEstimate(hosts, 'nowhere', 1, ring), undefined)
})

t.test(
  'hosts join teams one by one, with or without zones → each estimate is within a tenth of the ring that follows',
  async t => {
    const ring = { partitions: 256, replicas: 3, placement: 'teams' } as const
    for (const zones of [[defaultZone], ['a'], ['a', 'b', 'c']]) {
      const members: Member[] = []
      for (let at = 0; at < 10; at++) {
        const hosts = members.map(member => ({ ...member, partitions: 1 }) as unknown as HostShown)
        members.push(...seated(members, [newHost(`host-${at}`, at + 1, { zone: zones[at % zones.length]! })], ring))
        const taken = ringOf(members, ring).owners.filter(own => own.includes(`host-${at}`)).length
        const estimate = joinEstimate(hosts, 'dc1', 1, ring)?.replicas ?? ring.partitions
        t.ok(Math.abs(estimate - taken) <= taken / 10, `${at} hosts in ${zones.join()}: ${estimate} for ${taken}`)
      }
    }
  }
)

t.test('repair work → what runs; recurring tasks that cannot run are no backlog', async t => {
  const item = (job: string, state: string, ready: boolean, lost = 0) => {
    const [kind, subject] = job.split('/')
    return { job, kind, subject, state, ready, lost, runs: 1, figures: {}, totals: {} }
  }
  const work = {
    hosts: [
      {
        host: 'a',
        reached: true,
        items: [
          item('exchange/b', 'running', true),
          item('handoff/c', 'waiting', false),
          item('clear/a', 'waiting', false),
          item('scrub/data-0', 'waiting', true)
        ]
      },
      { host: 'c', reached: false, items: [] }
    ]
  } as unknown as WorkShown
  t.equal(workSentence(work), '1 task running; resumes with c once it answers. No answer from c.')
  const rows = notableWork(work)
  t.strictSame(
    rows.map(row => `${workWords(row.item)}: ${waitWords(row)}`),
    ['compare replicas with b: running']
  )
})
