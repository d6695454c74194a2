import type { Key } from '../../../model/key.ts'
import { limits } from '../../../model/limits.ts'
import { differingChildren, differingKeys, encodeWords } from '../../../model/repair/tree-codec.ts'
import type { Steps } from '../waiter.ts'
import type { ExchangeMessenger, ExchangeRequest } from './exchange-messenger.ts'
import type { Difference, ExchangeMoves, InWindow } from './exchange-moves.ts'
import type { NodesAsk } from './exchange-protocol.ts'
import { answersByName } from './exchange-shares.ts'
import { nameOf } from '../../../model/repair/comparison.ts'
import type { OpenTree } from './open-tree.ts'

/** Nodes of one level of a tree. In a window, keys after `last` are left out. */
export interface Portion {
  readonly tree: OpenTree
  readonly nodes: readonly number[]
  readonly last?: Key | undefined
  /** About how many keys the fuller side lists for each node; omitted if they are few. */
  readonly nodeKeys?: number
}

/** Limit on the nodes in one message. The children of each take at most 66 bytes. */
const nodesMax = 2_048
/** About how many keys one message lists. A peer of 0.4.0 refuses twice as many. */
const listedMax = limits.treeListMax / 2

/** Asks both hosts about the same nodes, and has the records of differing keys moved. */
export class ExchangeDescent {
  readonly #messenger: ExchangeMessenger
  readonly #moves: ExchangeMoves

  constructor(messenger: ExchangeMessenger, moves: ExchangeMoves) {
    this.#messenger = messenger
    this.#moves = moves
  }

  /** Follows the differences from each root down to `depth`, and repairs the keys below. */
  *descend(roots: readonly (Omit<Portion, 'nodes'> & { readonly depth: number })[], scope: InWindow): Steps {
    const leaves: Portion[] = []
    let portions = roots.map(root => ({ nodes: [0] as readonly number[], ...root }))
    for (let level = 0; portions.length > 0; level++) {
      leaves.push(...portions.filter(({ depth }) => depth === level))
      portions = yield* this.children(
        portions.filter(({ depth }) => depth > level),
        scope
      )
      if (level === 0) portions = portions.map(each => ({ ...each, nodes: each.nodes.filter(node => each.tree.mayDiffer(node)) }))
    }
    yield* this.repair(leaves, scope)
  }

  /** @returns each portion with the children of its nodes that differ */
  *children<P extends Portion>(portions: readonly P[], scope: InWindow): Steps<P[]> {
    const found: P[] = []
    for (const batch of batchesOf(portions, nodesMax, () => 1))
      for (const [portion, ours, theirs] of yield* this.answers(batch, { kind: 'read-nodes', asks: batch.map(askOf), ...scope }))
        found.push({ ...portion, nodes: differingChildren(portion.nodes, ours, theirs).children })
    return found
  }

  /** Lists the keys below the nodes, and moves those that differ. */
  *repair(portions: readonly Portion[], scope: InWindow, only: { readonly recent?: number } = {}): Steps {
    for (const batch of batchesOf(portions, listedMax, ({ nodeKeys = 1 }) => Math.max(1, nodeKeys))) {
      const answers = yield* this.answers(batch, { kind: 'list-nodes', asks: batch.map(askOf), ...scope, ...only })
      const differences = answers.map(([{ tree }, ours, theirs]): Difference => ({ tree, ...differingKeys(ours, theirs) }))
      yield* this.#moves.move(differences, scope)
    }
  }

  /** Sends both hosts a request whose reply is `nodes-read`. A tree that lacks an answer is left to the next run. */
  *answers<P extends Pick<Portion, 'tree'>>(
    portions: readonly P[],
    request: ExchangeRequest
  ): Steps<[P, Uint8Array, Uint8Array][]> {
    const sides = (yield* this.#messenger.askBoth(request)).map(reply =>
      answersByName(reply.kind === 'nodes-read' ? reply.answers : [])
    )
    const answered: [P, Uint8Array, Uint8Array][] = []
    for (const portion of portions) {
      const [ours, theirs] = sides.map(side => side.get(nameOf(portion.tree))?.[2])
      if (ours !== undefined && theirs !== undefined) answered.push([portion, ours, theirs])
      else portion.tree.note('answer-missing')
    }
    return answered
  }
}

export function askOf({ tree: { partition, n }, nodes, last }: Portion): NodesAsk {
  return last === undefined ? [partition, n, encodeWords(nodes)] : [partition, n, encodeWords(nodes), last]
}

/** Divides portions into messages, each of which names a tree at most once. @param sizeOf what one node adds to a message */
function* batchesOf<P extends Portion>(
  portions: readonly P[],
  sizeMax: number,
  sizeOf: (portion: P) => number
): Generator<readonly P[]> {
  for (let waiting = portions; ; ) {
    const [batch, rest] = [new Map<OpenTree, P>(), [] as P[]]
    let room = sizeMax
    for (const portion of waiting) {
      const { tree, nodes } = portion
      if (tree.state === 'unanswered') continue
      const taken = batch.has(tree) || room <= 0 ? 0 : Math.min(nodes.length, Math.ceil(room / sizeOf(portion)))
      room -= taken * sizeOf(portion)
      if (taken > 0) batch.set(tree, { ...portion, nodes: nodes.slice(0, taken) })
      if (taken < nodes.length) rest.push({ ...portion, nodes: nodes.slice(taken) })
    }
    if (batch.size === 0) return
    yield [...batch.values()]
    waiting = rest
  }
}
