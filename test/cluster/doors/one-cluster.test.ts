// test: seconds 420
import t from 'tap'
import { clientZone } from './client-zone.ts'
import { onOneCluster } from './cluster-sections.ts'
import { jobsAtDoors } from './door-jobs.ts'
import { frozenHost } from '../frozen-host.ts'
import { shopWithKills } from '../examples/jobs-shop.ts'
import { paymentsBackend } from '../examples/payments-backend.ts'
import { pythonShopWithKills } from '../examples/python-shop.ts'
import { stoppedHosts } from './quorum.ts'
import { readiness } from '../readiness.ts'
import { siblings } from './siblings.ts'
import { silentHost } from '../silent-host.ts'

// The last section stops two hosts.
t.test('three hosts, one fault after the other', t =>
  onOneCluster(t, [
    siblings,
    clientZone,
    jobsAtDoors,
    readiness,
    frozenHost,
    silentHost,
    paymentsBackend,
    shopWithKills,
    pythonShopWithKills,
    stoppedHosts
  ])
)
