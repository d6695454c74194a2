import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { keysOf, valuesOf } from '../peers/workload.ts'
import type { Bucket } from '../../api/client/bucket.ts'
import { connect } from '../../api/client/client.ts'
import { say, type TargetSetting } from './setting.ts'
import { TargetCluster } from './target-cluster.ts'

export const valueBytes = 100
const hostCount = 3
const fillInFlight = 256
const fillAttemptsMax = 100
const fillPauseMs = 50
const progressEveryMs = 10_000

/** A cluster that holds pairs, and a client connected to it. */
export interface StoredPairs {
  readonly cluster: TargetCluster
  readonly keys: readonly string[]
  readonly value: () => Uint8Array
  readonly bucket: Bucket<Uint8Array>
  put(): Promise<unknown>
  get(): Promise<unknown>
  stop(): Promise<void>
}

/** Total size of all keys and values, without any overhead. */
export function rawBytes({ keys, value }: StoredPairs): number {
  return keys.reduce((sum, key) => sum + key.length, 0) + keys.length * value().length
}

/** The folder with the data of all hosts that hold these pairs. */
export function pairsFolder({ data }: TargetSetting, pairs: number, bytes: number): string {
  return join(data, `pairs-${pairs}-of-${bytes}`)
}

/**
 * Starts three hosts with the given number of pairs, N=3 and values of `bytes`. The pairs are stored first, unless the data
 * folder already has them. The bucket uses last write wins, so that a put can replace a value without reading it.
 */
export async function storedPairs(setting: TargetSetting, pairs: number, bytes = valueBytes): Promise<StoredPairs> {
  const folder = pairsFolder(setting, pairs, bytes)
  const marker = join(folder, 'base-port')
  mkdirSync(folder, { recursive: true })
  const isStored = existsSync(marker)
  say(`starting ${hostCount} hosts for ${pairs} pairs`)
  const cluster = await TargetCluster.start(folder, hostCount, isStored ? Number(readFileSync(marker, 'utf8')) : undefined)
  setting.atEnd(() => cluster.stop())
  const store = await connect({ servers: cluster.servers })
  setting.atEnd(() => store.close())
  const stop = async (): Promise<void> => {
    await store.close()
    await cluster.stop()
  }
  const bucket = store.bucket<Uint8Array>('bench')
  const keys = keysOf(pairs)
  const value = valuesOf(bytes, Math.random)
  if (!isStored) {
    await store.admin('bucket-set', { bucket: 'bench', properties: { resolver: 'last-write-wins' } })
    await writeAll(keys, key => bucket.put(key, value(), { durability: 'committed' }))
    writeFileSync(marker, String(cluster.basePort))
  }
  await cluster.settle()
  const randomKey = (): string => keys[Math.floor(Math.random() * pairs)]!
  return {
    cluster,
    keys,
    value,
    bucket,
    put: () => bucket.put(randomKey(), value()),
    get: () => bucket.get(randomKey()),
    stop
  }
}

/** Writes all keys. Retries writes that a busy store refuses. */
export async function writeAll<K>(
  keys: { readonly length: number; at(index: number): K | undefined },
  write: (key: K) => Promise<unknown>,
  signal?: AbortSignal
): Promise<void> {
  let next = 0
  let reportedMs = performance.now()
  const writeOne = async (key: K): Promise<void> => {
    for (let attempt = 1; ; attempt++) {
      signal?.throwIfAborted()
      try {
        return void (await write(key))
      } catch (error) {
        if (attempt === fillAttemptsMax) throw error
        await wait(fillPauseMs)
      }
    }
  }
  const worker = async (): Promise<void> => {
    for (let index = next++; index < keys.length; index = next++) {
      await writeOne(keys.at(index)!)
      if (performance.now() - reportedMs < progressEveryMs) continue
      reportedMs = performance.now()
      say(`${next} of ${keys.length} keys written`)
    }
  }
  await Promise.all(Array.from({ length: fillInFlight }, worker))
}
