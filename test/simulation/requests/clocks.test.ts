import t from 'tap'
import type { ClocksReply } from '../../../actors/membership/gossip-protocol.ts'
import { StoreCore } from '../../../api/requests/store-core.ts'
import { clocksShown } from '../../../ops/cluster/clock-offsets.ts'
import { refTo, addressOf, threadAddressOf } from '../../../bus/bus.ts'
import { clockOffsetMsMax, isClockApart } from '../../../model/membership/clock-offset.ts'
import { silentLog } from '../../../runtime/log.ts'
import { MembershipCluster } from '../../../simulation/cluster/membership-cluster.ts'

const weather = { delayMinMs: 1, delayMaxMs: 30, reordering: 0.2 }
const hourMs = 3_600_000

/** A cluster with the names of the hosts that log a warning about their clock. */
function clusterOf(seed: number, hosts: number) {
  const warnings: string[] = []
  const log = (host: string) => ({
    ...silentLog,
    warn: (_: object, text: string) => void (text.includes('clock') && warnings.push(host)),
    info: (_: object, text: string) => void (text.includes('clock') && warnings.push(`${host} again`))
  })
  const cluster = new MembershipCluster({ seed, hosts, weather, log, areMembers: true })
  cluster.startAll()
  const core = new StoreCore({
    bus: cluster.network.bus(threadAddressOf('operator', 'home')),
    clock: cluster.clock,
    random: () => 0.5
  })
  const clockOf = (name: string) => cluster.host(name).running!.clock
  return { cluster, core, warnings, clockOf }
}

t.test(
  'clocks: one of four clocks is set back by 2 h → all hosts measure it, and that host warns until it is right again',
  async t => {
    for (const seed of [1, 2, 3]) {
      const { cluster, core, warnings, clockOf } = clusterOf(seed, 4)
      cluster.run(10_000)
      t.same(warnings, [], `seed ${seed}: no warnings while they agree`)
      clockOf('h3').wallOffsetMs = -2 * hourMs
      cluster.run(10_000)
      for (const host of cluster.names) {
        const asked = clocksShown(core, host, 1_000)
        cluster.run(200)
        const clocks = await asked
        t.equal(clocks.size, 4)
        for (const { name, uid } of cluster.hosts.values()) {
          const { clock_offset_ms: offsetMs, clock_error_ms: errorMs } = clocks.get(uid)!
          const wantedMs = name === 'h3' ? -2 * hourMs : 0
          t.ok(Math.abs(offsetMs! - wantedMs) <= errorMs!, `${host} measures ${offsetMs} ± ${errorMs} ms for ${name}`)
          t.ok(errorMs! < clockOffsetMsMax, 'the measurement is precise enough')
        }
      }
      t.same(warnings, ['h3'])
      clockOf('h3').wallOffsetMs = 0
      cluster.run(10_000)
      t.same(warnings, ['h3', 'h3 again'])
      t.same(cluster.crashes, [])
    }
  }
)

t.test(
  'clocks: a host goes down → not listed, but its clock still helps to find the wrong one; a single host → no offsets',
  async t => {
    const { cluster, core, clockOf } = clusterOf(4, 3)
    clockOf('h3').wallOffsetMs = hourMs
    cluster.run(5_000)
    cluster.kill('h2')
    t.ok(cluster.until(() => cluster.stateOf('h1', 'h2') === 'down', 60_000))
    const ask = async (): Promise<ClocksReply> => {
      const to = refTo(addressOf(threadAddressOf('h1', 'system'), 'gossip-agent'))
      const reply = core.ask<ClocksReply>(to, { kind: 'describe-clocks' }, 1_000)
      cluster.run(200)
      return reply
    }
    t.same(
      (await ask()).clocks.map(clock => [clock.uid, isClockApart(clock)]),
      [
        [cluster.host('h1').uid, false],
        [cluster.host('h3').uid, true]
      ],
      'the last reading of h2 shows that h3 is wrong, not h1'
    )
    cluster.kill('h3')
    t.ok(cluster.until(() => cluster.stateOf('h1', 'h3') === 'down', 60_000))
    t.same((await ask()).clocks, [])
  }
)
