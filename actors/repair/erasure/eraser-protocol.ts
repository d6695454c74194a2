import type { Context } from '../../../runtime/actor.ts'
import type { PutReply } from '../../coordinator/coordinator-protocol.ts'
import type { ExpiriesBegun } from '../../vnode/deletes/expiry-protocol.ts'
import type { EraserResources } from '../../vnode/shared/store-resources.ts'
import type { VnodeReply } from '../../vnode/vnode-protocol.ts'
import type { ListHolds } from '../hold-protocol.ts'
import type { Wake } from '../waiter.ts'

export type EraserReply = VnodeReply | PutReply | ExpiriesBegun
/** The replies, a question, the timers of its task, and one to look for expired values. */
export type EraserMessage = EraserReply | ListHolds | Wake | { readonly kind: 'look' }
export type EraserContext = Context<EraserMessage, EraserResources>

/** How long the eraser waits for the replies of one step. */
export const askMs = 10_000
