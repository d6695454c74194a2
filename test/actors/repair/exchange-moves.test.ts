import t from 'tap'
import type { ExchangePort } from '../../../actors/repair/exchange/exchange-messenger.ts'
import { ExchangeMoves } from '../../../actors/repair/exchange/exchange-moves.ts'
import type { NodesAsk } from '../../../actors/repair/exchange/exchange-protocol.ts'
import type { HostView } from '../../../actors/ring/ring-view.ts'
import type { SystemResources } from '../../../actors/ring/system-resources.ts'
import { addressOf, refTo, threadAddressOf } from '../../../bus/bus.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { treeHashOf } from '../../../model/repair/merkle-tree.ts'
import { decodeWords, encodeWords } from '../../../model/repair/tree-codec.ts'
import { recordOf } from '../../simulation/exchange-cluster.ts'

const share = { partition: 5, n: 3 }
const noReply = refTo(addressOf(threadAddressOf('h1', 'system'), 'none')) as never
/**
 * The keys that differ. Both hosts have the first three, with different records; only the peer has `theirs`. The record of `large`
 * is too large to send.
 */
const names = ['old', 'newer', 'large', 'theirs']
const keyOf = (name: string): Key => keyOfText('b', name)
const hashesOf = (...of: readonly string[]): number[] => of.map(name => treeHashOf(keyOf(name)))
const namesIn = (hashes: readonly number[]): string => names.filter(name => hashes.includes(hashesOf(name)[0]!)).join()
const host = (name: string) => ({ name, threads: 1 }) as HostView

/**
 * Runs an exchange and lists its steps.
 * @param richer keys of which the peer reports to have more; undefined: a peer of an earlier version, which reports none
 */
function stepsOf(givesFirst: boolean, richer: readonly NodesAsk[] | undefined): string[] {
  const steps: string[] = []
  const port: ExchangePort = {
    resources: { defaults: {} } as SystemResources,
    askVnodes(asks, _, done) {
      const ask = asks[0]?.message(noReply)
      if (ask?.kind !== 'fetch') return done([])
      const pairs = ['old', 'newer']
        .filter(name => ask.hashes.includes(hashesOf(name)[0]!))
        .map(name => ({ key: keyOf(name), siblings: recordOf(1, 1) }))
      done([{ kind: 'fetched', ...share, pairs, floor: undefined, taken: ask.hashes.length, next: undefined }])
    },
    askPeer(message, _, done) {
      const request = message(noReply)
      if (request.kind === 'push-records') {
        const pushed = request.records.flatMap(({ pairs }) => pairs.map(([key]) => treeHashOf(key)))
        steps.push(`push ${namesIn(pushed)}`)
        const merged = { kind: 'records-pushed', stored: pushed.length, failed: 0, obsolete: [] } as const
        return done(request.asksBack === true && richer !== undefined ? { ...merged, richer } : merged)
      }
      if (request.kind !== 'fetch-records') throw new Error(request.kind)
      steps.push(`fetch ${namesIn(request.asks.flatMap(([, , hashes]) => decodeWords(hashes)))}`)
      const taken = request.asks.map(([, , hashes]) => hashes.length / 4)
      done({ kind: 'records', records: [], taken, next: undefined })
    },
    pause: (_, done) => done(),
    wait: (_, done) => done(),
    ended() {}
  }
  const figures = { trees: 0, differing: 0, pulled: 0, pushed: 0, purged: 0, failed: 0 }
  const classes = { replicas: 3, others: [] }
  const moves = new ExchangeMoves(port, figures, { self: host('h1'), peer: host('h2'), table: {}, classes, givesFirst })
  moves.add(share, hashesOf(...names), hashesOf('old', 'newer', 'large'))
  const step = (): void => {
    if (moves.waiting > 0) moves.move(step)
  }
  step()
  if (moves.isIncomplete) steps.push('incomplete')
  return steps
}

t.test('exchange: neither host was down → all differing records are fetched, then the local ones are pushed', async t => {
  t.same(stepsOf(false, undefined), ['fetch old,newer,large,theirs', 'push old,newer'])
})

t.test('exchange: the peer was down → local records are pushed, and only what is still missing here is fetched', async t => {
  const richer: NodesAsk[] = [[share.partition, share.n, encodeWords(hashesOf('newer'))]]
  t.same(stepsOf(true, richer), ['push old,newer', 'fetch newer,large,theirs'])
  t.same(stepsOf(true, []), ['push old,newer', 'fetch large,theirs'])
})

t.test(
  'exchange: the peer was down and runs an earlier version → local records are pushed, and all differing ones are fetched',
  async t => {
    t.same(stepsOf(true, undefined), ['push old,newer', 'fetch old,newer,large,theirs'])
  }
)
