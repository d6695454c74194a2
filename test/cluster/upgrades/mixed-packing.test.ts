// test: soak, seconds 400
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { TargetCluster } from '../../../bench/targets/target-cluster.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { carillonPath } from '../../../deploy/host-process.ts'
import type { ClusterShown } from '../../../ops/cluster/cluster.ts'
import { fits } from '../../patterns.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { buildOf, unlessInHistory } from './earlier-build.ts'

const beforePacking = '92f3f40d'

t.test(
  'compact --packing off is given the address of a host of 0.4.0 → the named host unpacks',
  { skip: await unlessInHistory(beforePacking) },
  async t => {
    const [data, program] = [join(temporaryDirectory(t), 'data'), await buildOf(beforePacking)]
    const cluster = await TargetCluster.start(data, 2, undefined, program, '', { CARILLON_PARTITIONS: '8' })
    t.teardown(() => cluster.stop())
    const [earlier, upgraded] = [cluster.hosts[0]!, cluster.hosts[1]!]
    await upgraded.stop()
    upgraded.program = carillonPath
    upgraded.start()
    const isKnown = async (): Promise<boolean> => {
      const { hosts, health } = (await (await earlier.ask('/api/v1/cluster')).json()) as ClusterShown
      return health.healthy && hosts[0]!.wire.most !== hosts[1]!.wire.most
    }
    await until('the upgrade is known', isKnown, 120_000)
    const words = ['compact', '--packing', 'off', '--host', upgraded.name, '--servers', earlier.nats, '--json']
    const { stdout } = await promisify(execFile)(process.execPath, [carillonPath, ...words])
    fits(t, JSON.parse(stdout), { host: upgraded.name, packing: 'off' })
  }
)
