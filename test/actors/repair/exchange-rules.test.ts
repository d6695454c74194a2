import t from 'tap'
import { ExchangeMessenger, type MessengerReply } from '../../../actors/repair/exchange/exchange-messenger.ts'
import { ExchangeMoves } from '../../../actors/repair/exchange/exchange-moves.ts'
import type { ExchangeMessage, ExchangeReply } from '../../../actors/repair/exchange/exchange-protocol.ts'
import { OpenTree, type TreeEvent } from '../../../actors/repair/exchange/open-tree.ts'
import { Waiter } from '../../../actors/repair/waiter.ts'
import { type Key, keyOfText, systemKeysEnd } from '../../../model/key.ts'
import { treeHashOf } from '../../../model/repair/merkle-tree.ts'
import { silentMetrics } from '../../../runtime/metrics/metrics.ts'
import { ringOfHosts } from '../host-views.ts'
import { recordOf } from '../records.ts'

/* One tree in each case: what happens to it in a run, and the state in which that leaves it. */

type State = OpenTree['state']

const share = { partition: 0, n: 3 }
const keys = [keyOfText('b', 'k1'), keyOfText('b', 'k2')]
const newTree = (): OpenTree => new OpenTree({ comparedMs: 0, isCurrent: false, pass: undefined, passes: 0, ...share }, 0)

/** What differs from a move in which the peer sends both keys, and this host stores them. */
interface Move {
  readonly taken?: number
  readonly sent?: readonly Key[]
  readonly failed?: number
}

function stateAfterMove({ taken = keys.length, sent = keys, failed = 0 }: Move): State {
  const requests: ExchangeMessage[] = []
  const context = {
    correlation: 0,
    metrics: silentMetrics,
    resources: { exchange: { bytesPerSecondMax: Number.POSITIVE_INFINITY } },
    now: () => 0,
    after() {},
    cancel() {},
    replyRef: (correlation: number) => ({ correlation }),
    send: (_: unknown, request: ExchangeMessage) => requests.push(request)
  }
  const view = ringOfHosts(['h1', 'h2', 'h3'], 4)
  const [self, peer] = view.hosts
  const waiter = new Waiter<MessengerReply>(context as never)
  const messenger = new ExchangeMessenger(waiter, context as never, self!, peer!)
  const figures = { trees: 1, differing: 1, pulled: 0, pushed: 0, purged: 0, failed: 0, abandoned: 0 }
  const tree = newTree()
  const pairs = sent.map(key => [key, recordOf(1, 1)] as const)
  const fetched: ExchangeReply = {
    kind: 'records',
    taken: [taken],
    next: undefined,
    records: [{ pairs, floor: undefined, ...share }]
  }
  const pushed: ExchangeReply = { kind: 'records-pushed', stored: sent.length - failed, failed, obsolete: [] }
  const difference = { tree, wanted: keys.map(treeHashOf), given: [] }
  messenger.task.run(new ExchangeMoves(messenger, view, figures, 'last').move([difference], {}))
  for (const { kind, replyTo } of requests) {
    context.correlation = replyTo.correlation
    waiter.receive(kind === 'fetch-records' ? fetched : pushed)
  }
  return tree.state
}

const moves: Readonly<Record<string, readonly [Move, State]>> = {
  'all records arrive': [{}, 'open'],
  'the peer leaves out a record that it had listed': [{ sent: keys.slice(1) }, 'failed'],
  'a record cannot be merged': [{ failed: 1 }, 'failed'],
  'the peer has dropped its window': [{ taken: 0, sent: [] }, 'unanswered']
}
for (const [name, [move, state]] of Object.entries(moves))
  t.test(`exchange, move: ${name} → ${state}`, async t => void t.equal(stateAfterMove(move), state))

type Step = TreeEvent | ((tree: OpenTree) => void)

function roots(how: 'equal' | 'differing', isDoubted = false): Step {
  const ours = { depth: 1, keys: 2, high: 1, low: 2, isDoubted, ...share }
  return tree => tree.takeRoots(ours, how === 'equal' ? ours : { ...ours, low: 3 }, isDoubted)
}

function passEnds(hasGap: boolean): Step {
  return tree => tree.endPass({ begunMs: 0, after: systemKeysEnd, source: undefined, keysDone: 2, keys: 2, failures: 0, hasGap })
}

const histories: Readonly<Record<string, readonly [readonly Step[], State]>> = {
  'the roots differ': [[roots('differing')], 'open'],
  'the first roots are equal': [[roots('equal'), 'first-roots-compared'], 'compared'],
  'the first roots are equal, but in doubt': [[roots('equal', true), 'first-roots-compared'], 'open'],
  'the doubt lasts': [[roots('equal', true), 'first-roots-compared', roots('equal', true)], 'doubted'],
  'a first root is missing': [['answer-missing', 'first-roots-compared'], 'unanswered'],
  'a move fails, and then an answer is missing': [['move-failed', 'answer-missing'], 'failed'],
  'an answer is missing, and then a move fails': [['answer-missing', 'move-failed'], 'unanswered'],
  'a move fails, and the next fetch is refused': [['move-failed', 'fetch-refused'], 'unanswered'],
  'a move of a shortcut fails': [['move-failed', 'shortcut-ended'], 'open'],
  'a shortcut lacks an answer': [['answer-missing', 'shortcut-ended'], 'open'],
  'a shortcut finds it equal': [['found-equal', 'shortcut-ended'], 'compared'],
  'its pass ends': [[passEnds(false)], 'compared'],
  'its pass skips a window': [['move-failed', 'window-skipped'], 'open'],
  'its pass ends with a gap': [['move-failed', 'window-skipped', passEnds(true)], 'failed']
}
for (const [name, [steps, state]] of Object.entries(histories))
  t.test(`exchange, tree: ${name} → ${state}`, async t => {
    const tree = newTree()
    for (const step of steps) {
      if (typeof step === 'string') tree.note(step)
      else step(tree)
    }
    t.equal(tree.state, state)
  })
