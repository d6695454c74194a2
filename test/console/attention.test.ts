import t from 'tap'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import { type HealthReason, reasonOf } from '../../ops/findings/health-table.ts'
import type { Finding } from '../../ops/findings/finding.ts'
import { concernsAbout, healthOf } from '../../console/model/attention.ts'
import { joinWords } from '../../console/model/plan-words.ts'
import { fits } from '../patterns.ts'

function clusterOf(states: readonly string[], reasons: readonly HealthReason[], plan: unknown = null): ClusterShown {
  const hosts = states.map((state, index) => ({ name: `host-${index + 1}`, state }))
  return { hosts, plan, health: { healthy: reasons.length === 0, reasons } } as unknown as ClusterShown
}

t.test('the first sentence: each state of a cluster → what it means for requests', async t => {
  const away: HealthReason = { code: 'host_away', host: 'host-2', detail: 'host-2 is down' }
  const sentences: [ClusterShown, string, string][] = [
    [clusterOf(['up', 'up', 'removed'], []), 'good', 'All 2 hosts are up, and every key can be read and written.'],
    [clusterOf(['up', 'down'], [away]), 'bad', 'host-2 is down, but every key can still be read and written.'],
    [clusterOf(['up', 'suspect'], [away]), 'bad', 'host-2 is not answering, but every key can still be read and written.'],
    [
      clusterOf(['up', 'down'], [{ code: 'no_quorum', host: null, detail: '9 of 256 partitions have no quorum' }, away]),
      'bad',
      '9 of 256 partitions have no quorum: their keys cannot be read or written.'
    ],
    [
      clusterOf(['up', 'up'], [{ code: 'host_unready', host: 'host-1', detail: 'host-1: gets fail' }]),
      'bad',
      'host-1 is up but does not answer requests properly.'
    ],
    [
      clusterOf(['up', 'up'], [], { state: 'staged', changes: [{}] }),
      'good',
      'All 2 hosts are up, and every key can be read and written. One thing needs attention.'
    ]
  ]
  for (const [cluster, level, sentence] of sentences) fits(t, healthOf(cluster, []), { level, sentence })
})

t.test('a plan is staged or paused, and the host that manages it is down → no advice to commit, resume or abort it', async t => {
  const nextOf = (state: string, keeper: string) =>
    healthOf(clusterOf(['up', 'down'], [], { state, keeper, by: 'operator', changes: [{}] }), []).concerns[0]!.next
  for (const state of ['staged', 'paused']) {
    t.match(nextOf(state, 'host-2'), /^host-2 manages the plan, which cannot be changed or completed until that host is back/)
    t.match(nextOf(state, 'host-1'), /or abort it\.$/)
  }
})

t.test('an actor keeps crashing → a concern that names it, and leads to the actors of its host', async t => {
  const detail = 'host-2: actor data-0.eraser keeps crashing: Error: no'
  const { concerns } = healthOf(clusterOf(['up', 'up'], [{ code: 'actor_crashing', host: 'host-2', detail }]), [])
  fits(t, concerns, [{ level: 'bad', title: detail, link: ['#/actors?host=host-2', 'Show its actors'] }])
})

t.test('a host is down → the list says since when, why, and what to do', async t => {
  const cluster = clusterOf(['up', 'down'], [{ code: 'host_away', host: 'host-2', detail: 'host-2 is down' }])
  const changes = [{ atMs: 5, host: 'host-2', before: 'up', state: 'down' }]
  const [concern, ...others] = healthOf(cluster, changes).concerns
  t.strictSame(others, [])
  fits(t, concern, { title: 'host-2 is down', since: { atMs: 5 }, cause: /no answer/, next: /Start it again/ })
  t.equal(concern!.link![0], '#/moves?change=replace&host=host-2')
})

t.test('a host is down → its removal is advised only if enough hosts remain', async t => {
  const away: HealthReason = { code: 'host_away', host: 'host-1', detail: 'host-1 is down' }
  const concernOf = (...others: string[]) =>
    healthOf({ ...clusterOf(['down', ...others], [away]), hosts_needed: 3 }, []).concerns[0]
  fits(t, concernOf('up', 'up'), { next: /remove host-1 --accept-loss/, link: [/replace/, 'Replace it'] })
  fits(t, concernOf('up', 'up', 'up'), { next: /remove host-1 --wait/, link: [/replace/, 'Replace or remove it'] })
})

t.test('a whole datacenter is down → its removal is advised, and no link offers to replace its hosts', async t => {
  for (const lost of [1, 2]) {
    const names = ['host-2', 'host-3'].slice(0, lost)
    const cluster = clusterOf(
      ['up', ...names.map(() => 'down')],
      names.map(host => ({ code: 'host_away', host, detail: `${host} is down` }))
    )
    const hosts = cluster.hosts.map(host => ({ ...host, dc: host.state === 'up' ? 'dc1' : 'dc2' }))
    fits(t, healthOf({ ...cluster, hosts }, []).concerns, [{ next: /remove --datacenter dc2/, link: undefined }])
  }
})

t.test('a spare waits → the cluster is well, and the list offers its join', async t => {
  const cluster = clusterOf(['up', 'joining'], [])
  const hosts = cluster.hosts.with(1, { ...cluster.hosts[1]!, waiting: true })
  fits(t, healthOf({ ...cluster, hosts }, []), { level: 'good', concerns: [{ link: [/join&host=host-2/, 'Stage its join'] }] })
})

t.test('a host of 0.6.0 does not say whether a newcomer waits → the advice covers both', async t => {
  const reason: HealthReason = { code: 'host_moving', host: 'host-2', detail: 'any words' }
  fits(t, healthOf(clusterOf(['up', 'joining'], [reason]), []).concerns, [{ title: 'any words', next: /stage its join/ }])
})

t.test('a reason that this release does not know → still shown', async t => {
  const reason = { code: 'new', host: null, detail: 'something new' } as unknown as HealthReason
  fits(t, healthOf(clusterOf(['up'], [reason]), []).concerns, [{ title: 'something new' }])
})

t.test('a zone is away → one concern, which names the zone and since when, instead of one for each host', async t => {
  const states = Array.from({ length: 30 }, (_, at) => (at < 10 ? 'down' : 'up'))
  const reasons = states.slice(0, 10).map((_, at): HealthReason => {
    const host = `host-${at + 1}`
    return { code: 'host_away', host, detail: `${host} is down` }
  })
  const cluster = clusterOf(states, reasons)
  const hosts = cluster.hosts.map((host, at) => ({ ...host, zone: at < 10 ? 'a' : 'b' }))
  const changes = [7, 5].map((atMs, at) => ({ atMs, host: `host-${at + 1}`, before: 'up', state: 'down' }))
  const { concerns } = healthOf({ ...cluster, hosts }, changes)
  fits(t, concerns, [
    {
      title: '10 hosts of zone a are down',
      since: { atMs: 5 },
      cause: /from host-1, .*host-7 and 3 others/,
      next: /one zone/
    }
  ])
  const apart = hosts.map((host, at) => ({ ...host, dc: `dc${at % 2}` }))
  fits(
    t,
    healthOf({ ...cluster, hosts: apart }, []).concerns,
    [{ title: '10 hosts are down' }],
    'each datacenter has its own zone a'
  )
  t.equal(concerns.length, 1)
})

t.test('concerns: the cluster is about to heal → what it will do, and when', async t => {
  const detail = 'host-2 is down, and will be removed'
  const healing = { state: 'waiting', host: 'host-2', seconds_left: 600, seconds_postponed: 0, detail } as const
  const { concerns } = healthOf({ ...clusterOf(['up', 'down'], []), healing }, [])
  fits(t, concerns, [{ title: 'The cluster will heal itself', cause: /will be removed in 10/ }])
})

t.test('concerns: hosts join → one concern for all, and none says that a blocked host moves', async t => {
  const joins = ['host-1', 'host-2'].map(host => reasonOf('host_moving', host, { phase: 'joining' }))
  const titlesOf = (reasons: HealthReason[]) =>
    healthOf(clusterOf(['joining', 'joining'], reasons), []).concerns.map(({ title }) => title)
  t.same(titlesOf(joins), ['host-1 and host-2 are still joining'])
  t.same(titlesOf([joins[0]!, reasonOf('join_blocked', 'host-1', {})]), ['host-1: cannot join while another host is down'])
})

t.test('concerns: healing is under way → no advice to replace the host, which would be refused', async t => {
  const cluster = clusterOf(['up', 'down'], [{ code: 'host_away', host: 'host-2', detail: 'host-2 is down' }])
  const healing = { state: 'under way', host: 'host-2', seconds_left: 0, seconds_postponed: 0, detail: '' } as const
  t.notMatch(healthOf({ ...cluster, healing }, []).concerns[0]!.next, /replace/)
})

const downReason = (host: string): HealthReason => ({ code: 'host_away', host, detail: `${host} is down` })
const unmet: Finding = {
  severity: 'problem',
  code: 'bucket_unmet',
  hosts: [],
  detail: 'bucket a: writes need 3 replicas',
  remedy: 'wait',
  caused_by: ['host-2']
}

t.test(
  'two of three hosts are down → one concern with its effects, other causes apart, and advice on the page of each',
  async t => {
    const lost: HealthReason = { code: 'no_quorum', host: null, detail: 'no quorum' }
    const memory: Finding = { severity: 'problem', code: 'memory', hosts: ['host-1'], detail: 'no memory', remedy: 'add some' }
    const cluster = clusterOf(['up', 'down', 'down'], [lost, downReason('host-2'), downReason('host-3')])
    const { concerns } = healthOf(cluster, [], [], [unmet, memory])
    fits(t, concerns, [
      { title: 'host-2 and host-3 are down', effects: [{ title: 'no quorum' }, { title: 'Bucket a: writes need 3 replicas' }] },
      { title: 'host-1: no memory' }
    ])
    fits(t, concernsAbout('host-3', concerns), [{ title: 'host-3 is down', next: /^Start it again/ }])
  }
)

t.test(
  'a bucket needs the host that is down → the first sentence says so, and the effect goes when the host returns',
  async t => {
    const { sentence } = healthOf(clusterOf(['up', 'down', 'up'], [downReason('host-2')]), [], [], [unmet])
    t.equal(sentence, 'host-2 is down, and some buckets need more replicas than are up.')
    const offline = healthOf(
      clusterOf(['up', 'down', 'up'], [downReason('host-2')]),
      [],
      [],
      [{ ...unmet, code: 'bucket_offline' }]
    )
    t.equal(offline.sentence, 'host-2 is down, and some keys have no replica that is up.')
    fits(t, healthOf(clusterOf(['up', 'up', 'up'], []), [], [], [unmet]), { level: 'good', concerns: [] })
  }
)

t.test('a datacenter lags → an effect only if none of its hosts is up', async t => {
  const behind: HealthReason = { code: 'datacenter_behind', host: null, detail: 'datacenter dc2 is 1 minute behind dc1' }
  const cluster = clusterOf(['up', 'down', 'up'], [downReason('host-2'), behind])
  const concernsIn = (...dcs: string[]) =>
    healthOf({ ...cluster, hosts: cluster.hosts.map((host, at) => ({ ...host, dc: dcs[at]! })) }, []).concerns
  fits(t, concernsIn('dc1', 'dc2', 'dc1'), [{ effects: [{ title: behind.detail }] }])
  const other = clusterOf(['up', 'down'], [downReason('host-2'), { ...behind, dc: 'dc3' }])
  t.equal(healthOf(other, []).concerns.length, 2, 'the member says which datacenter lags')
  fits(t, concernsIn('dc1', 'dc2', 'dc2'), [{ effects: [] }, { title: behind.detail }])
})

t.test('hosts stopped cleanly → they are described so, and only the others may hang', async t => {
  const stopped = reasonOf('host_away', 'host-2', { state: 'down', stopped: true })
  fits(t, healthOf(clusterOf(['up', 'down'], [stopped]), []), {
    sentence: 'host-2 is down after a planned stop, but every key can still be read and written.',
    concerns: [
      { cause: 'It told the other hosts that it was stopping.', next: /^Start it again once its process has exited\. Only if/ }
    ]
  })
  fits(t, healthOf(clusterOf(['up', 'down', 'down'], [stopped, downReason('host-3')]), []).concerns, [
    { cause: /^host-2 had announced a stop\. There is no answer from host-3: its process/ }
  ])
})

t.test('an overload → one headline and one card for all hosts, and no advice to restart', async t => {
  const missing = ['gets fail', 'puts fail']
  for (const [strains, title] of [
    [['overloaded'], 'host-1 is overloaded'],
    [['late'], 'host-1 is not answering in time'],
    [['overloaded', 'overloaded'], 'host-1 and host-2 are overloaded'],
    [['late', 'late'], 'host-1 and host-2 are not answering in time'],
    [['late', 'overloaded'], 'host-1 and host-2 are overloaded or slow']
  ] as const) {
    const reasons = strains.map((strain, at) => reasonOf('host_unready', `host-${at + 1}`, { missing, strain }))
    const health = healthOf(clusterOf(['up', 'up'], reasons), [])
    fits(t, health, { sentence: `${title}, so some requests may fail.`, concerns: [{ title, next: /send fewer requests/i }] })
    t.notMatch(JSON.stringify(health), /restart/i)
  }
  const stalled = reasonOf('host_unready', 'a', { missing: ['the table cannot be written', ...missing] })
  t.equal(stalled.detail, 'a: the table cannot be written (and 2 more in its /readyz)')
})

t.test('a new host → its join is promised only while no owner of its datacenter is away or moves', async t => {
  const words = (host: object): string =>
    joinWords(
      { hosts: [{ name: 'a', dc: 'dc1', state: 'down', partitions: 9, ...host }], plan: null } as unknown as ClusterShown,
      'dc1'
    )
  t.equal(words({}), 'A new host cannot join until a is back, replaced or removed.')
  t.match(words({ state: 'leaving' }), /may have to wait/)
  for (const host of [{ state: 'up' }, { dc: 'dc2' }, { partitions: 0 }]) t.match(words(host), /joins as soon as it starts/)
})

t.test('a host is down, and another has no room → the first card is that of the first sentence', async t => {
  const reasons = [reasonOf('no_room', null, { full: ['host-1'], partitions: 1, of: 4 }), downReason('host-2')]
  const first = (...more: HealthReason[]) => healthOf(clusterOf(['up', 'down'], [...more, ...reasons]), []).concerns[0]!.code
  t.equal(first(), 'no_room')
  t.equal(first(reasonOf('no_quorum', null, { partitions: 1, of: 4 })), 'host_away')
})
