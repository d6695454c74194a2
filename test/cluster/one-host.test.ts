import t from 'tap'
import { startCluster } from './cluster-rig.ts'
import { compactedHost } from './storage/compacted-host.ts'
import { operatedActors } from './operated-actors.ts'
import { profiledHost } from './profiled-host.ts'
import { recordedHost } from './recorded-host.ts'
import { replacedThreads } from './replaced-threads.ts'

t.test('one host', async t => {
  const cluster = await startCluster(t, { hosts: 1 })
  await t.test('profile: a running host', t => profiledHost(t, cluster))
  await t.test('single actors: a running host', t => operatedActors(t, cluster))
  await t.test('recording: a running host', t => recordedHost(t, cluster))
  await t.test('compact: a lone host under writes → no request fails', t => compactedHost(t, cluster))
  await t.test('metrics: each thread of a host ends in turn → no counter falls', t => replacedThreads(t, cluster))
})
