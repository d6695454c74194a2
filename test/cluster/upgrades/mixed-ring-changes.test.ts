// test: soak, seconds 900
import t from 'tap'
import { claimBasePort } from '../../../bench/peers/free-ports.ts'
import { TargetHost } from '../../../bench/targets/target-host.ts'
import { until } from '../../../bench/targets/waiting.ts'
import { devHosts } from '../../../deploy/dev.ts'
import { carillonPath } from '../../../deploy/host-process.ts'
import type { ClusterShown } from '../../../ops/cluster/cluster.ts'
import { pauseLoad, temporaryDirectory } from '../cluster-rig.ts'
import { buildOf, lastRelease, unlessInHistory } from './earlier-build.ts'

/** Three founders, and three newcomers for each leading release. */
const placeCount = 9
const patienceMs = 120_000

await t.test(`ring changes beside hosts of ${lastRelease}`, { skip: await unlessInHistory(lastRelease) }, async t => {
  const earlier = await buildOf(lastRelease)
  const places = devHosts({ hosts: placeCount, data: temporaryDirectory(t), basePort: await claimBasePort(placeCount) })
  const started: TargetHost[] = []
  const members = new Set<TargetHost>()
  const acknowledged: string[] = []
  let attempts = 0
  t.teardown(() => Promise.all(started.map(host => host.stop('SIGKILL'))))

  function launch(program: string): TargetHost {
    const routes = [...members].map(({ place }) => `127.0.0.1:${place.routePort}`)
    const host = new TargetHost(places[started.length]!, routes)
    host.program = program
    host.environment = { CARILLON_PARTITIONS: '8', CARILLON_HEAL_AFTER_MS: '3000' }
    host.start()
    started.push(host)
    members.add(host)
    return host
  }

  function kill(host: TargetHost): Promise<void> {
    members.delete(host)
    return host.stop('SIGKILL')
  }

  async function isSettled(): Promise<boolean> {
    const expected = [...members].map(({ name }) => `${name} up`).sort()
    const views = await Promise.all([...members].map(host => shownBy(host).catch(() => undefined)))
    return views.every(view => {
      const hosts = view?.hosts?.map(({ name, state }) => `${name} ${state}`).sort()
      return hosts?.join() === expected.join() && view?.plan === null && view.health.healthy
    })
  }

  async function restartAs(host: TargetHost, program: string): Promise<void> {
    if (host.program === program) return
    await host.stop()
    host.program = program
    host.start()
    await until(`${host.name} is back`, isSettled, patienceMs)
  }

  /** Writes new keys through `doors` while the ring changes. Then reads all keys so far from all their owners. */
  async function change(what: string, doors: readonly TargetHost[], begin: () => unknown): Promise<void> {
    const before = acknowledged.length
    const write = async (): Promise<void> => {
      const key = `k${attempts++}`
      const reply = await askKey(doors[attempts % doors.length]!, key, { method: 'PUT', body: key })
      if (reply?.isOk === true) acknowledged.push(key)
    }
    await begin()
    await until(
      what,
      async () => {
        await write()
        await pauseLoad()
        return acknowledged.length > before && (await isSettled())
      },
      patienceMs
    )
    const missing: string[] = []
    for (const [at, key] of acknowledged.entries()) {
      let reply: KeyReply | undefined
      const read = async () => (reply = await askKey(doors[at % doors.length]!, `${key}?consistency=all`)) !== undefined
      await until(`the owners of ${key} answer`, read, patienceMs)
      if (reply?.text !== key) missing.push(`${key}: ${reply?.text}`)
    }
    t.strictSame(missing, [], `${what} → all ${acknowledged.length} acknowledged keys are there`)
  }

  const founder = launch(earlier)
  await founder.ready()
  await change('three hosts found a cluster', [founder], () => [launch(earlier), launch(earlier)])
  for (const [release, leading, other] of [
    ['the earlier release', earlier, carillonPath],
    ['this release', carillonPath, earlier]
  ] as const) {
    // A host leads its own join or leave, a newcomer leads a replacement, and the lowest uid leads a removal.
    const [keeper, witness, victim] = (await shownBy([...members][0]!)).hosts
      .toSorted((a, b) => a.uid - b.uid)
      .map(({ name }) => started.find(host => host.name === name)) as [TargetHost, TargetHost, TargetHost]
    await restartAs(witness, other)
    await restartAs(keeper, leading)
    const doors = [keeper, witness]

    await change(`a host of ${release} joins`, doors, () => launch(leading))
    await change(`a host of ${release} leaves`, doors, async () => {
      const leaver = started.at(-1)!
      const reply = await witness.ask(`/api/v1/hosts/${leaver.name}/leave`, { method: 'POST' })
      t.ok(reply.ok, await reply.text())
      members.delete(leaver)
    })

    await change('a fourth host joins', doors, () => launch(other))
    const healings = await keeper.metric('healing_started_total')
    await change(`a host of ${release} removes a dead host`, doors, () => kill(started.at(-1)!))
    t.ok((await keeper.metric('healing_started_total')) > healings, `${keeper.name} has led the removal`)
    await change(`a newcomer of ${release} replaces a dead host`, doors, () => kill(victim).then(() => launch(leading)))
  }
})

async function shownBy(host: TargetHost): Promise<ClusterShown> {
  return (await host.ask('/api/v1/cluster')).json() as Promise<ClusterShown>
}

interface KeyReply {
  readonly isOk: boolean
  readonly text: string
}

/** @returns undefined if the cluster could not answer */
async function askKey(host: TargetHost, key: string, request = {}): Promise<KeyReply | undefined> {
  try {
    const reply = await host.ask(`/api/v1/buckets/mixed/keys/${key}`, request)
    const text = await reply.text()
    return reply.status >= 500 ? undefined : { isOk: reply.ok, text }
  } catch {
    return undefined
  }
}
