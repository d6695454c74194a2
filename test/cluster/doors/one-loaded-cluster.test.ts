// test: alone, seconds 360
import t from 'tap'
import { onOneCluster } from './cluster-sections.ts'
import { killedHosts } from '../feeds/feed-kills.ts'
import { killedHost } from '../host-killed.ts'
import { endedThread, frozenOtherHost } from './plain-clients.ts'
import { watchGaps } from '../feeds/watch-gaps.ts'

t.test('three hosts under load, one fault after the other', t =>
  onOneCluster(t, [frozenOtherHost, endedThread, watchGaps, killedHost, killedHosts])
)
