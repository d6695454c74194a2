import t from 'tap'
import { ExchangeMessenger } from '../../../actors/repair/exchange/exchange-messenger.ts'
import { ExchangeMoves } from '../../../actors/repair/exchange/exchange-moves.ts'
import type { ExchangeMessage, ExchangeReply } from '../../../actors/repair/exchange/exchange-protocol.ts'
import { OpenTree } from '../../../actors/repair/exchange/open-tree.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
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
  const [self, peer] = ringOfHosts(['h1', 'h2', 'h3'], 4).hosts
  const messenger = new ExchangeMessenger(context as never, self!, peer!)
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
  messenger.carryOut(new ExchangeMoves(messenger, figures, false).move([difference], {}), () => {})
  messenger.receive({ kind: 'go-on' })
  for (const { kind, replyTo } of requests) {
    context.correlation = replyTo.correlation
    messenger.receive(kind === 'fetch-records' ? fetched : pushed)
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
