import { assert } from '../../../model/assertion.ts'
import { type Key, systemKeysEnd } from '../../../model/key.ts'
import { nameOf, type Pass, passOf } from '../../../model/repair/comparison.ts'
import { depthFor, treeFanOut } from '../../../model/repair/merkle-tree.ts'
import type { Steps } from '../waiter.ts'
import type { ExchangeDescent } from './exchange-descent.ts'
import type { ExchangeMessenger } from './exchange-messenger.ts'
import type { ExchangeMoves } from './exchange-moves.ts'
import type { ExchangeFigures } from './exchange-protocol.ts'
import { answersByName } from './exchange-shares.ts'
import type { OpenTree } from './open-tree.ts'

/** What the passes of one run work with. */
export interface PassTerms {
  readonly messenger: ExchangeMessenger
  readonly descent: ExchangeDescent
  readonly moves: ExchangeMoves
  readonly figures: ExchangeFigures
  /** `classesHash` of the run's classes. */
  readonly classes: number
  /** Undefined if the peer has no windows. */
  readonly window: number | undefined
  readonly runMs: number
}

/** The keys after a cursor, up to `last` or else to the end. */
interface Stretch {
  readonly last: Key | undefined
  readonly keys: number
}

/** How many runs try a window whose records fail to move, before the pass goes on without it. */
const windowAttemptsMax = 5
/** If the roots still differ after this many passes, a stored tree may not match its records. */
const passesUntilDoubt = 2

/** Takes the pass of each tree one window further, and begins it if need be. */
export function* stepPasses(trees: readonly OpenTree[], terms: PassTerms): Steps {
  const compared: OpenTree[] = []
  for (const tree of trees) {
    const { source, after } = passOf(tree.progress) ?? begin(tree, terms)
    if (source === undefined) compared.push(tree)
    else advance(tree, yield* terms.moves.movePage(tree, source, after), terms)
  }
  if (compared.length === 0) return
  yield* terms.window === undefined ? compareWhole(compared, terms) : compareWindows(compared, terms.window, terms)
}

function begin(tree: OpenTree, { messenger, window, runMs }: PassTerms): Pass {
  const { source, keys, partition, progress } = tree
  if (window !== undefined && progress.passes >= passesUntilDoubt) {
    messenger.tellVnodes(partition, { kind: 'doubt' })
    tree.progress = { ...progress, passes: 0 }
  }
  const pass = { begunMs: runMs, after: systemKeysEnd, source, keysDone: 0, keys, failures: 0, hasGap: false }
  tree.setPass(pass)
  return pass
}

/** Both hosts read on from the cursor. The one that gets less far sets the end, and the other keeps the rest for the next window. */
function* compareWindows(trees: readonly OpenTree[], window: number, terms: PassTerms): Steps {
  const asks = trees.map(({ partition, n, progress }) => [partition, n, passOf(progress)!.after] as const)
  const replies = yield* terms.messenger.askBoth({ kind: 'fill-windows', window, classes: terms.classes, asks })
  const sides = replies.map(reply => answersByName(reply.kind === 'windows-filled' ? reply.answers : []))
  const windows = trees.flatMap(tree => {
    const [ours, theirs] = sides.map(side => side.get(nameOf(tree)))
    if (ours === undefined || theirs === undefined) {
      tree.note('answer-missing')
      return []
    }
    const [, , keys, last] = theirs[3] === undefined || (ours[3] !== undefined && ours[3] <= theirs[3]) ? ours : theirs
    const fewest = Math.min(ours[2], theirs[2])
    const depth = fewest === 0 ? 0 : depthFor(fewest)
    const nodeKeys = Math.max(ours[2], theirs[2]) / treeFanOut ** depth
    // A slow disk may have read nothing yet.
    return last === passOf(tree.progress)!.after ? [] : { tree, last, keys, depth, nodeKeys }
  })
  yield* terms.descent.descend(windows, { window })
  for (const each of windows) advance(each.tree, each, terms)
}

/** With a peer of 0.4.0 or earlier, the whole partition is the only window. Each listing scans it, and must not find too many keys. */
function* compareWhole(trees: readonly OpenTree[], terms: PassTerms): Steps {
  yield* terms.descent.descend(
    trees.map(tree => ({ tree, depth: tree.depth, nodeKeys: tree.keys / treeFanOut ** tree.depth })),
    {}
  )
  for (const tree of trees) advance(tree, { last: undefined, keys: tree.keys }, terms)
}

/** Moves the cursor past a window, unless the next run has to try that again. */
function advance(tree: OpenTree, { last, keys }: Stretch, { messenger, figures }: PassTerms): void {
  let pass = passOf(tree.progress)!
  if (tree.state === 'unanswered') return
  if (tree.state === 'failed') {
    if (!pass.hasGap && pass.failures + 1 < windowAttemptsMax) return tree.setPass({ ...pass, failures: pass.failures + 1 })
    const facts = { peer: messenger.hosts.peer.name, partition: tree.partition, attempts: windowAttemptsMax }
    if (!pass.hasGap)
      messenger.context.log.warn(facts, 'an exchange could not repair some records: they will be retried in the next pass')
    figures.abandoned++
    pass = { ...pass, hasGap: true }
    tree.note('window-skipped')
  }
  if (last === undefined) return tree.endPass(pass)
  assert(last > pass.after, 'the cursor of a pass moves forward')
  tree.setPass({ ...pass, after: last, keysDone: pass.keysDone + keys, failures: 0 })
}
