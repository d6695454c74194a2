import { refTo } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'
import type { Counter, Metrics } from '../../runtime/metrics/metrics.ts'
import type { Refused } from '../coordinator/coordinator-protocol.ts'
import { feedServerOf } from './feed-protocol.ts'
import type { GroupOrder, GroupsListed } from './groups/group-protocol.ts'
import type { ListerContext } from './lister-context.ts'

/** If the groups could not be listed, they are asked for again after this time. */
const askMs = 3_000

/** Ends lists if a thread has too many. It first asks which groups are stored, since their lists go last. */
export class ListEviction {
  readonly #evictions: Counter
  #askedMs = Number.NEGATIVE_INFINITY
  #hasLogged = false

  constructor(metrics: Metrics) {
    this.#evictions = metrics.counter(
      'change_list_evictions_total',
      'Lists of changes that were dropped to free space for others'
    )
  }

  look(context: ListerContext): void {
    const { changes } = context.resources.shared
    this.#evictions.add(changes.evicted)
    changes.evicted = 0
    if (changes.size <= limits.listsMax || context.now() - this.#askedMs < askMs) return
    this.#askedMs = context.now()
    const order: GroupOrder = { kind: 'list-groups', namesOnly: true, replyTo: context.replyRef(0) }
    context.send(refTo<GroupOrder>(feedServerOf(context.thread)), order, askMs)
    if (this.#hasLogged) return
    this.#hasLogged = true
    const text =
      'too many buckets have change feeds, so idle consumers without a group may have to resynchronize: drop unused buckets'
    context.log.warn({ listsMax: limits.listsMax }, text)
  }

  receive(reply: GroupsListed | Refused, context: ListerContext): void {
    if (reply.kind === 'refused') return
    const { changes } = context.resources.shared
    this.#askedMs = Number.NEGATIVE_INFINITY
    changes.grouped = new Set(reply.groups.map(({ bucket }) => bucket))
    changes.evict(context)
  }
}
