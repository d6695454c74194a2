import { addressOf, type Ref, refTo, type ThreadAddress } from '../../bus/bus.ts'
import { changeListerName } from './feed-protocol.ts'

/** Handled by the change lister, and sent only by the actors of its thread. */
export type ListerNotice =
  /** From a vnode: a change has settled, and it is the first since the lister last read the list. */
  | { readonly kind: 'change-settled' }
  /** From the coordinator: the thread serves another ring. */
  | { readonly kind: 'ring-served' }
  /** From the eraser. There is a reply only if all values that expired while the host was stopped are listed. */
  | { readonly kind: 'ask-expiries-listed'; readonly replyTo: Ref<ExpiriesListed> }

/** Handled by the eraser. It may erase from now on, since no feed will miss an expiry by that. */
export interface ExpiriesListed {
  readonly kind: 'expiries-listed'
}

export function changeListerOn(thread: ThreadAddress): Ref<ListerNotice> {
  return refTo(addressOf(thread, changeListerName))
}
