import { hostOf, type Message, type Ref } from '../../bus/bus.ts'
import type { Context } from '../../runtime/actor.ts'
import type { StoreResources } from './shared/store-resources.ts'

/** Whether the request comes from a host that is barred, see `barredOf`. It gets no reply, as if that host were still cut off. */
export function isBarred(
  { replyTo }: Message & { readonly replyTo?: Ref<never> | undefined },
  context: Pick<Context<never, StoreResources>, 'host' | 'resources' | 'metrics'>
): boolean {
  const barred = context.resources.shared.ring.news?.view.barred
  if (barred === undefined || replyTo === undefined) return false
  const sender = hostOf(replyTo.address)
  if (sender === context.host || !barred.includes(sender)) return false
  context.metrics.counter('replica_barred_total', 'Ignored requests of hosts that are removed, or are being removed').add()
  return true
}
