import { bucketOf, type Key } from '../../../model/key.ts'
import { mergeBy, type Siblings } from '../../../model/versions/siblings.ts'
import { propertiesOf } from '../../ring/bucket-table.ts'
import type { VnodeContext } from './store-resources.ts'

/** Merges two records of a user's key by the resolver that this thread knows, if no request has named one. */
export function mergeOfKey(key: Key, a: Siblings, b: Siblings, { resources }: VnodeContext): Siblings {
  const { resolver } = propertiesOf(resources.shared.ring.news?.table ?? {}, bucketOf(key), resources.settings.defaults)
  return mergeBy(resolver, a, b)
}
