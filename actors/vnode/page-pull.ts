import { bucketOf, systemKeysEnd } from '../../model/key.ts'
import { digestOf } from '../../model/siblings-codec.ts'
import type { Context } from '../../runtime/actor.ts'
import type { StoreResources } from './store-resources.ts'
import type { Failed, PulledPage, PullMessage, KnownRecord, Page, TakenPair, VnodeMessage, VnodeReply } from './vnode-protocol.ts'

type VnodeContext = Context<VnodeMessage, StoreResources>

/** Records per page. A vnode reads or stores a whole page in one turn, and serves no requests meanwhile. */
const pairsPerPage = 256
export const pullMs = 5_000

/**
 * Pulls pages of a partition from an owner when the transfer agent asks for them, and hands them to its vnode. Records thus
 * travel from vnode to vnode, over the direct link between their threads.
 */
export class PagePull {
  readonly #partition: number
  /** The page in flight; undefined if there is none. */
  #order: PullMessage | undefined
  /** Correlation id of the current request. Late replies to earlier requests have other ids. */
  #correlation = 0

  constructor(partition: number) {
    this.#partition = partition
  }

  ask(order: PullMessage, context: VnodeContext): void {
    this.#order = order
    const { after, source, isWhole } = order
    const known = isWhole ? undefined : this.#known(order, context)
    const replyTo = context.replyRef<VnodeReply>(++this.#correlation)
    context.send(source, { kind: 'scan', after, pairsMax: pairsPerPage, keysOnly: false, known, replyTo }, pullMs)
  }

  answered(answer: Page | Failed, context: VnodeContext): void {
    const order = this.#order
    if (order === undefined || context.correlation !== this.#correlation) return
    this.#order = undefined
    if (answer.kind === 'failed') return context.send(order.replyTo, answer)
    context.send(order.replyTo, summaryOf(answer))
    if ((answer.corrupt ?? 0) > 0 && !order.isWithoutFloors) return
    const resolvers = new Map(order.resolvers)
    const defaultResolver = context.resources.settings.defaults.resolver
    const pairs: TakenPair[] = answer.pairs.map(({ key, siblings, digest }) => ({
      key,
      siblings,
      digest,
      resolver: resolvers.get(bucketOf(key)) ?? defaultResolver
    }))
    const { intake, after, replyTo } = order
    const floors = order.isWithoutFloors ? [] : (answer.floors ?? [])
    context.send(context.self, { kind: 'take', intake, after, upTo: answer.next, pairs, floors, replyTo })
  }

  /** The request did not reach the owner. */
  missed(context: VnodeContext): void {
    const order = this.#order
    if (order === undefined || context.correlation !== this.#correlation) return
    this.#order = undefined
    context.send(order.replyTo, { kind: 'pull-missed' })
  }

  /** Records that are already here, from an earlier attempt or ownership. The owner sends only their digests. */
  #known({ after }: PullMessage, { resources }: VnodeContext): readonly KnownRecord[] | undefined {
    const { pairs } = resources.store.scan(this.#partition, after ?? systemKeysEnd, pairsPerPage)
    return pairs.length === 0 ? undefined : pairs.map(({ key, record }) => [key, digestOf(record)])
  }
}

function summaryOf({ pairs, corrupt = 0 }: Page): PulledPage {
  let whole = 0
  let bytes = 0
  for (const { key, siblings } of pairs) {
    if (siblings.length > 0) whole++
    bytes += key.length + siblings.length
  }
  return { kind: 'page-pulled', corrupt, whole, known: pairs.length - whole, bytes }
}
