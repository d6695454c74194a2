import t from 'tap'
import type { ChangesListed } from '../../../actors/feed/list-protocol.ts'
import type { FeedPorts } from '../../../actors/feed/feed-ports.ts'
import { FeedSession } from '../../../actors/feed/feed-session.ts'
import type { Message } from '../../../bus/bus.ts'
import { bucketDefaults } from '../../../model/bucket-properties.ts'
import { stampsId } from '../../../model/consistent/shown-value.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { VirtualClock } from '../../../runtime/time/virtual-clock.ts'
import { hostViewOf, ringViewOf } from '../host-views.ts'
import { recordOf } from '../records.ts'

const [changing, stuck] = [keyOfText('b', 'changing'), keyOfText('b', 'stuck')]
const stuckMs = 15_000

t.test('feed: a snapshot waits 15 s for one key, another changes meanwhile → its older value is not delivered again', t => {
  const clock = new VirtualClock()
  const view = ringViewOf([hostViewOf('a', 1)], [[0]])
  const records = new Map<Key, Uint8Array>([changing, stuck].map(key => [key, recordOf(stampsId, 1)]))
  const empty = { keys: [], records: [], oldestMs: 0, from: 0, brokenMs: undefined, isMore: false }
  let listed = 1
  let others: Key[] = []
  const answerTo = (request: Message): Message | undefined => {
    const { kind, key } = request as { readonly kind: string; readonly key: Key }
    if (kind === 'scan')
      return { kind: 'page', pairs: [...records].map(([each, siblings]) => ({ key: each, siblings })) } as Message
    if (kind === 'get')
      return key === stuck && clock.now() < stuckMs ? undefined : ({ kind: 'got', siblings: records.get(key) } as Message)
    const changes: ChangesListed = {
      ...{ kind: 'changes-listed', vnode: 7, minted: ++listed, merged: listed, wallMs: clock.wallMs(), ...empty },
      others,
      agesMs: others.map(() => 1)
    }
    others = []
    return changes
  }
  const none = { add: () => {} }
  const ports: FeedPorts = {
    now: () => clock.now(),
    wallMs: () => clock.wallMs(),
    view: () => view,
    placeOf: bucket => bucket,
    propertiesOf: () => ({ ...bucketDefaults, type: 'consistent' }),
    replicaCountsOf: () => [3],
    ask: (_, request, __, answered) => void clock.after(250, () => answered(answerTo(request) as never)),
    after: (delayMs, run) => void clock.after(delayMs, run),
    memoryBytes: () => 1_000_000,
    figures: { delivered: none, read: none, gaps: none }
  }
  const session = new FeedSession({ prefix: 'b\0' as Key, place: 'cluster b', from: undefined, isFirst: true }, ports)
  const got: (readonly [name: string, counter: number])[] = []
  const pull = (): void =>
    session.await(() => {
      for (const { key, siblings } of session.take()?.changes ?? [])
        got.push([key.slice(2), decodeSiblings(siblings).versions[0]!.counter])
      clock.after(10, pull)
    })
  pull()
  clock.advance(2_000)
  records.set(changing, recordOf(stampsId, 2))
  others = [changing]
  clock.advance(2_000)
  t.same(got, [['changing', 2]])
  clock.advance(stuckMs)
  t.same(got.at(-1)![0], 'stuck')
  t.notOk(
    got.some(([name, counter]) => name === 'changing' && counter < 2),
    JSON.stringify(got)
  )
  session.end()
  t.end()
})
