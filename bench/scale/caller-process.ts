import { type Caller, type CallerKind, closeAll, openCallers, type Site } from './callers.ts'
import { followOrders } from './forked-callers.ts'
import { mixedLoad } from './mixed-load.ts'

/* The callers of one cluster. They have a process of their own, so that their clocks can be as slow as those of its hosts. */

export type CallerOrder =
  /** Replaces the callers. The reply is empty. */
  | { readonly kind: 'open'; readonly site: Site; readonly callers: CallerKind }
  /** The reply is `MixedFigures`. */
  | { readonly kind: 'load'; readonly site: Site; readonly seconds: number }

let callers: readonly Caller[] = []

async function follow(order: CallerOrder): Promise<object> {
  if (order.kind === 'load') return await mixedLoad(callers, order.site.pids, order.seconds)
  await closeAll(callers)
  callers = await openCallers(order.site, order.callers)
  return {}
}

followOrders(follow)
