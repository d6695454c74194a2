import { setTimeout as wait } from 'node:timers/promises'
import { drive } from '../peers/load.ts'
import { atLeast, atMost, judged, short } from './judgement.ts'
import { PacedLoad } from './paced-load.ts'
import { type StoredPairs, storedPairs } from './pairs.ts'
import { askTargets, say } from './setting.ts'

/*
 * `node build/bench/targets/listing.js [--quick] [--pairs 1000000] [--data DIR] [--json]`
 * One client lists all keys in order: first without any load, then while gets run at a quarter of peak throughput.
 */
const peakInFlight = 256
const shareOfPeak = 0.25

await askTargets('How fast are keys listed, and how much slower are gets meanwhile?', async (bench, setting) => {
  const stored = await storedPairs(setting, setting.pairs)
  const count = setting.pairs.toLocaleString('en')
  say('listing all keys')
  const seconds = await listAll(stored)
  bench.row(judged(`keys listed per second, of ${count}`, setting.pairs / seconds, atLeast(100_000, 'keys/s'), { seconds }))
  const load = { inFlight: peakInFlight, rate: 0, seconds: setting.seconds }
  await drive(() => stored.get(), load)
  const { operations, seconds: elapsed } = await drive(() => stored.get(), load)
  const perSecond = (operations / elapsed) * shareOfPeak
  const p99During = async (event: () => Promise<unknown>): Promise<number> => {
    const gets = new PacedLoad(() => stored.get(), perSecond)
    await event()
    return (await gets.end()).p99Ms
  }
  say('measuring gets without a listing')
  const before = await p99During(() => wait(setting.seconds * 2_000))
  say('measuring gets beside a listing')
  let secondsBeside = Number.NaN
  const beside = await p99During(async () => {
    secondsBeside = await listAll(stored)
  })
  bench.row(
    judged('p99 of a get while keys are listed, relative to before', beside / before, atMost(2, '×'), {
      p99_ms: beside,
      at_rest_ms: before,
      load: `${short(perSecond)}/s`,
      keys_listed_per_second: setting.pairs / secondsBeside
    })
  )
})

/** @returns how long it took, in seconds @throws {Error} keys are missing or not in order */
async function listAll({ bucket, keys }: StoredPairs): Promise<number> {
  const startMs = performance.now()
  let [listed, last] = [0, '']
  for await (const key of bucket.keys()) {
    const isNext = typeof key === 'string' && key > last
    if (!isNext) throw new Error(`${String(key)} was listed after ${last}`)
    last = key
    listed++
  }
  if (listed !== keys.length) throw new Error(`${listed} of ${keys.length} keys were listed`)
  return (performance.now() - startMs) / 1_000
}
