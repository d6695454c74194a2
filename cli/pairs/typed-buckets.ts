import { InvalidArgumentError, Option } from 'commander'
import { bucketFault } from '../../model/key.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { TypedBuckets } from '../dumps/redis/redis-items.ts'

type TypeName = keyof TypedBuckets

const typeNames: readonly string[] = ['counter', 'set', 'map'] satisfies readonly TypeName[]

/** `--to TYPE=BUCKET`, once for each type. */
export function typedBucketsOption(): Option {
  return new Option(
    '--to <TYPE=BUCKET>',
    'store strings that are whole numbers (counter), sets (set) or hashes (map) in a bucket of that type, not as JSON in --bucket; repeatable'
  )
    .default({}, 'none')
    .argParser((text: string, before: TypedBuckets) => {
      const [, type = '', bucket = ''] = /^([a-z]+)=(.*)$/s.exec(text) ?? []
      if (!typeNames.includes(type))
        throw new InvalidArgumentError(`Expected ${typeNames.map(name => `${name}=BUCKET`).join(', ')}.`)
      const wrong = bucketFault(bucket)
      if (wrong !== undefined) throw new InvalidArgumentError(wrong.detail)
      return { ...before, [type]: bucket }
    })
}

/** Sets each bucket's type, unless it is already set. Rejects if a bucket holds data of another type. */
export async function setBucketTypes(cluster: Cluster, typed: TypedBuckets, timeoutMs: number): Promise<void> {
  for (const [type, bucket] of Object.entries(typed)) {
    const { type: present } = (await cluster.admin('bucket-get', { bucket }, timeoutMs)) as { readonly type?: string }
    if (present !== type) await cluster.admin('bucket-set', { bucket, properties: { type } }, timeoutMs)
  }
}
