import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { median } from './peers/figures.ts'
import { type Caller, closeAll, firstOwners, openCallers, ownerOf } from './scale/callers.ts'
import { type MixedFigures, mixedLoad, warmUp } from './scale/mixed-load.ts'
import { preloading, siteOf } from './scale/shaped-cluster.ts'
import { short } from './targets/judgement.ts'
import { failuresOf } from './targets/paced-load.ts'
import { askTargets, type TargetSetting } from './targets/setting.ts'
import { TargetCluster } from './targets/target-cluster.ts'

/*
 * `node build/bench/hop.js [--quick] [--seconds 1.5] [--rounds 7] [--warm-up 15] [--json]`
 * Two hosts with N=1 are pinned to a core each, with `taskset` of util-linux. A plain NATS caller at each of them uses either the
 * keys of that host, or those of the other. No clock is slowed. `hop` is the CPU that the other's keys add, as a share of a request
 * among three hosts with N=3, which take turns with them.
 */
interface Route {
  readonly what: string
  readonly cluster: TargetCluster
  readonly callers: readonly Caller[]
}

await askTargets('What does it cost to pass a request on to an owner of its key?', async (bench, setting) => {
  const { isQuick } = setting
  const pair = await startPair(setting, {})
  const routes: Route[] = [
    { what: 'three hosts', ...(await start(setting, 3, {})) },
    { what: 'at the owner', ...pair.own },
    { what: 'after a hop', ...pair.others },
    { what: 'after a hop without batches', ...(await startPair(setting, preloading('single-messages.js'))).others }
  ]
  const load = ({ callers, cluster }: Route, seconds: number) => mixedLoad(callers, cluster.pids, seconds)
  for (const route of routes) await warmUp(route.what, bench.option('warm-up', isQuick ? 0.5 : 15), step => load(route, step))

  const turns = routes.map((): (MixedFigures & { readonly batches: number })[] => [])
  for (let round = 0; round < bench.option('rounds', isQuick ? 1 : 7); round++)
    for (const [at, route] of routes.entries()) {
      const before = await route.cluster.metric('bus_batches_out_total')
      const turn = await load(route, bench.option('seconds', isQuick ? 0.3 : 1.5))
      turns[at]!.push({ ...turn, batches: ((await route.cluster.metric('bus_batches_out_total')) - before) / turn.served })
    }

  const [three, atOwner] = turns
  for (const [at, own] of turns.entries()) {
    const hops = own.map(({ costUs }, round) => (costUs - atOwner![round]!.costUs) / three![round]!.costUs)
    bench.row({
      what: routes[at]!.what,
      cost_us: median(own.map(turn => turn.costUs)),
      batches: median(own.map(turn => turn.batches)),
      ...(own !== three && own !== atOwner && { hop: median(hops), rounds: hops.map(short).join(' ') }),
      ...failuresOf(own)
    })
  }
})

async function start(
  { data, atEnd }: TargetSetting,
  hosts: number,
  environment: NodeJS.ProcessEnv
): Promise<Omit<Route, 'what'>> {
  mkdirSync(data, { recursive: true })
  const cluster = await TargetCluster.start(mkdtempSync(join(data, 'hosts-')), hosts, undefined, undefined, '', environment)
  atEnd(() => cluster.stop())
  const callers = await openCallers(siteOf(cluster.hosts), 'nats')
  atEnd(() => closeAll(callers))
  return { cluster, callers }
}

async function startPair(
  setting: TargetSetting,
  environment: NodeJS.ProcessEnv
): Promise<Record<'own' | 'others', Omit<Route, 'what'>>> {
  const { cluster, callers } = await start(setting, 2, { ...environment, CARILLON_REPLICAS: '1' })
  for (const [core, { pids }] of cluster.hosts.entries())
    for (const pid of pids) execFileSync('taskset', ['--all-tasks', '--cpu-list', '--pid', String(core), String(pid)])
  const owners = await firstOwners(cluster.servers[0]!)
  const using = (isOwn: boolean): Caller[] =>
    callers.map((caller, at) => ({
      ...caller,
      keys: caller.keys.filter(key => (ownerOf(key, owners).host === cluster.hosts[at]!.name) === isOwn)
    }))
  return { own: { cluster, callers: using(true) }, others: { cluster, callers: using(false) } }
}
