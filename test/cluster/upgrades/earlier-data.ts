import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { Bucket } from '../../../api/client/bucket.ts'
import { connect } from '../../../api/client/client.ts'
import { TargetCluster } from '../../../bench/targets/target-cluster.ts'
import { carillonPath } from '../../../deploy/host-process.ts'
import type { BucketSizes } from '../../../ops/buckets/bucket-sizes.ts'
import { hasPackedFlag } from '../../../storage/records/record.ts'
import { openTableForReading, tablePrefix, tablePrefixCharacters } from '../../../storage/table/table.ts'
import { fits } from '../../patterns.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { buildOf, unlessInHistory } from './earlier-build.ts'

/** How a commit stores its data. */
interface Format {
  readonly commit: string
  readonly storageKeys?: string
  readonly hasSummaries?: boolean
  readonly packs?: boolean
}

const isDeleted = (key: string): boolean => key.endsWith('7')
const repetitive = (key: string): string => key.repeat(150)
/** Packed records of 1 KiB or more have another decoder. */
const isLarge = (key: string): boolean => key.endsWith('3')
const noise = createHash('shake256', { outputLength: 1_200 }).digest()
/** These values repeat each other but not themselves, so only a dictionary shrinks them. */
const similar = (key: string): Buffer => Buffer.concat([Buffer.from(key), isLarge(key) ? noise : noise.subarray(0, 200)])

/** The keys of bucket `b` whose records a stopped host has packed with a dictionary. */
async function packedKeysIn(data: string): Promise<string[]> {
  const table = openTableForReading(data)
  const packed = [...table.getKeys({ start: tablePrefix(0) })].filter(
    key => key.startsWith('b\0', tablePrefixCharacters) && hasPackedFlag(table.getBinary(key)!)
  )
  await table.close()
  return packed.map(key => key.slice(tablePrefixCharacters + 2))
}

export async function testEarlierData({ commit, storageKeys = '', hasSummaries = false, packs = false }: Format): Promise<void> {
  // A bucket gets its first dictionary after 1,024 writes.
  const inTable = packs ? 2_000 : 1_000
  const keys = Array.from({ length: inTable + 500 }, (_, index) => `k${index}`)
  const valueOf = packs ? similar : repetitive
  const title = `data of ${commit}, in the table and in the log; a kill after the first start → every key is there, and is counted`
  await t.test(title, { skip: await unlessInHistory(commit) }, async t => {
    const folder = temporaryDirectory(t)
    const earlier = await buildOf(commit)
    const environment = { CARILLON_PARTITIONS: '64', ...(storageKeys !== '' && { CARILLON_STORAGE_KEYS: storageKeys }) }
    const cluster = await TargetCluster.start(join(folder, 'data'), 1, undefined, earlier, '', environment)
    t.teardown(() => cluster.stop())
    const host = cluster.hosts[0]!
    const restart = async (signal: 'SIGTERM' | 'SIGKILL', program: string): Promise<void> => {
      await host.stop(signal)
      host.program = program
      host.start()
      await cluster.ready()
    }
    const eachKey = async (some: readonly string[], act: (key: string, bucket: Bucket) => Promise<unknown>): Promise<void> => {
      await using store = await connect({ servers: cluster.servers, timeoutMs: 30_000 })
      for (let at = 0; at < some.length; at += 50)
        await Promise.all(some.slice(at, at + 50).map(key => act(key, store.bucket('b'))))
    }
    const sizes = async () => (await (await host.ask('/api/v1/buckets')).json()) as BucketSizes

    await eachKey(keys.slice(0, inTable), (key, bucket) => bucket.put(key, valueOf(key)))
    if (packs) {
      await host.stop('SIGTERM')
      const packed = await packedKeysIn(host.place.data)
      const large = packed.filter(isLarge).length
      t.ok(packed.length > 500 && large > 20, `${packed.length} records are packed with a dictionary, ${large} of them large`)
    }
    await restart('SIGTERM', earlier)
    await eachKey(keys.slice(inTable), (key, bucket) => bucket.put(key, valueOf(key)))
    await eachKey(keys.filter(isDeleted), async (key, bucket) =>
      bucket.delete(key, { context: (await bucket.get(key))!.context })
    )
    await restart('SIGKILL', carillonPath)
    sizes().catch(() => undefined)
    if (!hasSummaries) await until('some partitions are counted', async () => (await host.metric('recounts_total')) > 0)
    await restart('SIGKILL', carillonPath)

    const wrong: string[] = []
    await eachKey(keys, async (key, bucket) => {
      const value = (await bucket.get(key))?.value
      const found = value instanceof Uint8Array ? Buffer.from(value) : value
      if (!isDeepStrictEqual(found, isDeleted(key) ? undefined : valueOf(key))) wrong.push(key)
    })
    t.same(wrong, [])
    await until('all partitions answer in time', async () => (await sizes()).coverage === 1)
    fits(t, (await sizes()).sizes, [{ bucket: 'b', keys: keys.filter(key => !isDeleted(key)).length }])
  })
}
