import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { during, judgeTails, loadText, peakOf } from './load.ts'
import { atLeast, atMost, judged } from './judgement.ts'
import { rawBytes, type StoredPairs, storedPairs } from './pairs.ts'
import { askTargets, say, type TargetSetting } from './setting.ts'
import { until } from './waiting.ts'

/*
 * `node build/bench/targets/join.js [--quick] [--pairs 1000000] [--data DIR] [--json]`
 * A fourth host joins three real ones that hold pairs: first without load, then with the original data under puts and gets at
 * half of peak load. This changes the stored pairs, so they are removed from `--data` at the end.
 */
const joinMsMax = 300_000

interface Transfer {
  readonly megabytes: number
  readonly seconds: number
}

await askTargets('How fast does a joining host get its data, and how much slower are requests?', async (bench, setting) => {
  const folder = join(setting.data, `pairs-${setting.pairs}`)
  setting.atEnd(async () => rmSync(folder, { recursive: true, force: true }))
  const idle = await joinWithoutLoad(setting, folder)
  bench.row(transferRow('no load', idle, 20, 50))
  const stored = await storedPairs(setting, setting.pairs)
  const peak = await peakOf(stored, setting.seconds)
  say('measuring latency before the join')
  const before = await during(stored, peak / 2, () => wait(setting.seconds * 1_000))
  say('a host joins under load')
  let busy: Transfer | undefined
  const joining = await during(stored, peak / 2, async () => {
    busy = await joinHost(stored)
  })
  bench.row(transferRow('half of peak load', busy!, 5, 20))
  for (const op of ['put', 'get'] as const) {
    const { p99Ms } = joining[op]
    bench.row(
      judged(`p99 of a ${op} while a host joins, relative to before`, p99Ms / before[op].p99Ms, atMost(2, '×'), {
        p99_ms: p99Ms,
        at_rest_ms: before[op].p99Ms
      })
    )
  }
  judgeTails(bench, 'a host joins', joining, loadText(peak))
})

/** Adds a host to a cluster without load. Uses a copy of the pairs, since the join under load needs the originals. */
async function joinWithoutLoad(setting: TargetSetting, folder: string): Promise<Transfer> {
  const first = await storedPairs(setting, setting.pairs)
  await first.stop()
  const data = mkdtempSync(join(tmpdir(), 'carillon-join-'))
  setting.atEnd(async () => rmSync(data, { recursive: true, force: true }))
  cpSync(folder, join(data, `pairs-${setting.pairs}`), { recursive: true })
  const stored = await storedPairs({ ...setting, data }, setting.pairs)
  say('a host joins without load')
  const transfer = await joinHost(stored)
  await stored.stop()
  rmSync(data, { recursive: true, force: true })
  return transfer
}

/** Adds a host to the cluster. Measures the time from when the others see the new host until it is up. */
async function joinHost(stored: StoredPairs): Promise<Transfer> {
  const { cluster } = stored
  const host = cluster.join()
  const stateOf = async (): Promise<string | undefined> =>
    (await cluster.hosts[0]!.cluster()).hosts.find(each => each.name === host.name)?.state
  await until(`the others see ${host.name}`, async () => (await stateOf()) !== undefined, joinMsMax)
  const startMs = performance.now()
  await until(`${host.name} is up`, async () => (await stateOf()) === 'up', joinMsMax)
  const seconds = (performance.now() - startMs) / 1_000
  const { hosts } = await cluster.hosts[0]!.cluster()
  const joining = hosts.find(each => each.name === host.name)!
  const owned = hosts.reduce((sum, each) => sum + each.partitions, 0) / Math.min(cluster.hosts.length, 3)
  return { megabytes: (rawBytes(stored) * joining.partitions) / owned / 1e6, seconds }
}

function transferRow(when: string, { megabytes, seconds }: Transfer, floor: number, goal: number): ReturnType<typeof judged> {
  return judged(`data transfer to a joining host, keys and values only, ${when}`, megabytes / seconds, atLeast(floor, 'MB/s'), {
    share_mb: megabytes,
    seconds,
    goal: `${goal} MB/s`
  })
}
