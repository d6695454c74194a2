import { until } from '../../bench/targets/waiting.ts'
import type { Explanation } from '../../ops/keys/explain.ts'
import { ask } from './cluster-rig.ts'

const keysAtOnce = 50

/** What the replicas hold of a key, once all of them answer and no write waits at another host for its owner. */
export async function replicasOf(port: number, bucket: string, key: string): Promise<Explanation> {
  let shown: Explanation | undefined
  await until(`all replicas of ${key} answer`, async () => {
    shown = await ask<Explanation>(port, `/api/v1/explain/${bucket}/${key}`)
    return shown.hints.length === 0 && shown.preference.every(({ reached }) => reached)
  })
  return shown!
}

/** @returns the keys that fewer than three hosts hold */
export async function incompleteKeys(port: number, bucket: string, keys: readonly string[]): Promise<string[]> {
  const incomplete: string[] = []
  for (let at = 0; at < keys.length; at += keysAtOnce) {
    const check = async (key: string): Promise<void> => {
      const { preference } = await replicasOf(port, bucket, key)
      if (preference.filter(({ found }) => found).length < 3) incomplete.push(key)
    }
    await Promise.all(keys.slice(at, at + keysAtOnce).map(check))
  }
  return incomplete
}
