import t from 'tap'
import {
  type Ballot,
  ballotOf,
  balloted,
  compareBallots,
  hasBallot,
  intentType,
  isIntent,
  roundsId,
  withoutBallot
} from '../../../model/consistent/ballot.ts'
import { heldIn, intentOf, mergeHeld, replacesAll, votesFor, withValue } from '../../../model/consistent/held.ts'
import {
  neverWritten,
  nextModifiedMs,
  shownContext,
  shownRecord,
  serialIn,
  shownSerialOf
} from '../../../model/consistent/shown-value.ts'
import { hasValue, shownVersions } from '../../../model/mergeable/folded.ts'
import { emptySiblings, merge, type Sibling, type Siblings } from '../../../model/versions/siblings.ts'
import { decodeSiblings, digestOf, encodeSiblings, outlineOf } from '../../../model/versions/siblings-codec.ts'
import { deflatedMark } from '../../../model/versions/value-coding.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import fc from '../../properties.ts'
import { siblings, tombstone, version } from '../records.ts'

const valueOf = (text: string, more: Partial<Sibling> = {}): Sibling => ({
  vnode: 1,
  counter: 1,
  value: Buffer.from(text),
  contentType: 'application/json',
  modifiedMs: 1,
  expiresMs: 0,
  tombstone: false,
  ...more
})

t.test('ballot: any round and content type → both are read back, also after a record was encoded', async () => {
  const types = fc.oneof(
    fc.constantFrom('', 'application/json', 'application/octet-stream', 'text/plain; charset=utf-8', 'j', '=', 'text/html'),
    fc.string({ maxLength: 20 }).filter(text => /^[\x20-\x7e]*$/.test(text))
  )
  fc.assert(
    fc.property(fc.nat(), types, fc.boolean(), (round, type, isDeflated) => {
      const contentType = isDeflated ? deflatedMark + type : type
      const stored = valueOf('x', { contentType: balloted(round + 1, contentType) })
      const record = { context: { vector: [1, 1], cloud: [] }, versions: [stored] }
      const version = decodeSiblings(encodeSiblings(record)).versions[0]!
      return (
        hasBallot(version) &&
        !isIntent(version) &&
        ballotOf(version).round === round + 1 &&
        withoutBallot(version.contentType) === contentType
      )
    })
  )
})

/** Replicas, hosts that write, and what is known about the values: enough to check the claims of the protocol. */
class Replicas {
  readonly records: Siblings[]
  /** The value on which each one was based. */
  readonly #bases = new Map<string, string | undefined>()
  /** Values for which a majority has voted, with their ballots. */
  readonly chosen: (readonly [text: string, ballot: Ballot])[] = []
  readonly #settled = new Set<string>()
  /** How often a value replaced all that a replica held. */
  replaced = 0
  #count = 0

  constructor(count: number) {
    this.records = new Array<Siblings>(count).fill(emptySiblings)
  }

  repair(from: number, to: number): void {
    const before = heldIn(this.records[to]!)
    this.records[to] = merge(this.records[to]!, this.records[from]!)
    const after = heldIn(this.records[to])
    if (compareBallots(after.ballot, before.ballot) < 0) throw new Error('a merge has lost the highest ballot')
    if (before.value !== undefined && compareBallots(ballotOf(after.value!), ballotOf(before.value)) < 0)
      throw new Error('a merge has lost the latest value')
  }

  /** @param reached the replicas that get the intent, and those that get the value */
  write(host: number, reached: readonly [number, number]): void {
    const own = this.records[host]!
    const held = heldIn(own)
    const last = held.value === undefined ? undefined : textOf(held.value)
    let known = own
    let { round } = held.ballot
    if (held.isOpen || held.value?.vnode !== vnodeIdOf(host + 1, 1) || !this.#settled.has(last!)) {
      known = intentOf(++round, this.#dot(host))
      const votes = this.#vote(host, known, reached[0])
      if (!this.#isMajority(votes)) return
      known = votes.reduce(mergeHeld, known)
    }
    const base = heldIn(known).value
    const text = `v${++this.#count}`
    this.#bases.set(text, base === undefined ? undefined : textOf(base))
    const record = withValue(known, round, valueOf(text, this.#dot(host)), true)
    const { ballot } = heldIn(record)
    const isChosen = this.#isMajority(this.#vote(host, record, reached[1]))
    for (const [earlier, lower] of this.chosen) {
      // A host that has not heard of a later value may still offer one of its own, but nobody votes for it.
      if ((isChosen || compareBallots(ballot, lower) > 0) && !this.#follows(text, earlier))
        throw new Error(`${text} does not follow ${earlier}, for which a majority had voted`)
    }
    if (!isChosen) return
    this.chosen.push([text, ballot])
    this.#settled.add(text)
  }

  #vote(host: number, record: Siblings, reached: number): Siblings[] {
    const votes: Siblings[] = []
    for (const [at, own] of this.records.entries()) {
      if (at !== host && (reached & (1 << at)) === 0) continue
      const isVote = votesFor(heldIn(record).ballot, own === emptySiblings ? undefined : own, 0)
      const merged = mergeHeld(own, record)
      if (own !== emptySiblings && replacesAll(outlineOf(encodeSiblings(record)), encodeSiblings(own))) {
        this.replaced++
        if (!isVote || merged !== record)
          throw new Error('a value replaces a record although it has no vote, or something is left')
      }
      if (isVote) votes.push((this.records[at] = merged))
    }
    return votes
  }

  #isMajority(votes: readonly unknown[]): boolean {
    return votes.length > this.records.length / 2
  }

  #follows(value: string, earlier: string): boolean {
    for (let at: string | undefined = value; at !== undefined; at = this.#bases.get(at)) if (at === earlier) return true
    return false
  }

  #dot(host: number): { vnode: number; counter: number } {
    return { vnode: vnodeIdOf(host + 1, 1), counter: ++this.#clock }
  }

  #clock = 0
}

function textOf({ value }: Sibling): string {
  return Buffer.from(value).toString()
}

for (const count of [3, 5]) {
  t.test(`votes: ${count} replicas, lost messages, repair in any order → each value follows all that had a majority`, async t => {
    let chosen = 0
    let replaced = 0
    const steps = fc.array(fc.tuple(fc.nat(count - 1), fc.nat(2 ** count - 1), fc.nat(2 ** count - 1), fc.nat(2)), {
      maxLength: 60
    })
    fc.assert(
      fc.property(steps, steps => {
        const replicas = new Replicas(count)
        for (const [host, first, second, kind] of steps) {
          if (kind === 0) replicas.repair(host, first % count)
          else replicas.write(host, [first, second])
        }
        chosen += replicas.chosen.length
        replaced += replicas.replaced
      }),
      { numRuns: 2000 }
    )
    t.ok(chosen > 2000, `${chosen} values had a majority`)
    t.ok(replaced > 2000, `${replaced} replicas were spared the merge`)
  })
}

t.test('votes: a replica without a record, rounds up to 4 were purged with one → it votes from round 5 on', async t => {
  t.notOk(votesFor({ round: 4, vnode: 9, counter: 9 }, undefined, 4))
  t.ok(votesFor({ round: 5, vnode: 1, counter: 1 }, undefined, 4))
})

t.test(
  'shown value: written again in a higher round → the same ETag; the next value has a higher serial, whatever the clock',
  async t => {
    const first = valueOf('1', { modifiedMs: 1_700_000_000_000 })
    const record = withValue(emptySiblings, 1, first, true)
    const again = withValue(record, 2, { ...record.versions[0]!, vnode: 7, counter: 3 }, true)
    const digest = (siblings: Siblings) => digestOf(encodeSiblings(shownRecord(heldIn(siblings).value)))
    t.equal(digest(record), digest(again))
    t.equal(shownVersions(again, 0)[0]?.contentType, 'application/json')
    const next = { modifiedMs: nextModifiedMs(first, 5) }
    t.equal(shownSerialOf(next), shownSerialOf(first) + 1, 'the clock went back')
    t.equal(nextModifiedMs(first, 1_800_000_000_000.5), 1_800_000_000_000)
  }
)

t.test('shown value: an intent beside a value → readers see the value; an intent alone → nothing', async t => {
  const value = withValue(emptySiblings, 1, valueOf('1', { vnode: 3 }), true)
  t.same(shownVersions(mergeHeld(value, intentOf(2, { vnode: 5, counter: 1 })), 0).map(textOf), ['1'])
  t.same(shownVersions(intentOf(2, { vnode: 5, counter: 1 }), 0), [])
})

const voted = (round: number, vnode: number, counter: number) => version(vnode, counter, { contentType: balloted(round, '') })
const intent = (round: number, vnode: number, counter: number) => tombstone(vnode, counter, { contentType: intentType(round) })

t.test('votes: a replica holds a ballot → it votes for that one and higher ones, by round, then vnode, then counter', async t => {
  const rising = [version(9, 9), voted(1, 8, 8), voted(2, 3, 7), voted(2, 5, 1), voted(2, 5, 2)]
  for (const [at, own] of rising.entries()) {
    const votes = rising.map(asked => votesFor(ballotOf(asked), siblings([own]), 0))
    t.strictSame(
      votes,
      rising.map((_, other) => other >= at)
    )
  }
})

t.test('votes: values and intents merge → the highest value stays, and the key is open only under a higher intent', async t => {
  const [value, promised] = [voted(3, 4, 1), intent(4, 5, 2)]
  const lower = siblings([voted(1, 3, 2), intent(2, 5, 1)])
  t.strictSame(mergeHeld(lower, siblings([value])).versions, [value])
  t.strictSame(mergeHeld(lower, siblings([value, promised])).versions, [value, promised])
  const records = [[value], [value, intent(2, 5, 1)], [value, promised], [promised]]
  t.strictSame(
    records.map(versions => heldIn(siblings(versions)).isOpen),
    [false, false, true, true]
  )
})

t.test(
  'shown value: a stored record has a value beside a delete or an intent → it counts unless the delete is higher',
  async t => {
    const deleted = tombstone(5, 1, { contentType: balloted(2, '') })
    t.notOk(hasValue(siblings([voted(1, 3, 1), deleted]), 0))
    t.ok(hasValue(siblings([voted(3, 3, 1), deleted]), 0))
    t.ok(hasValue(siblings([voted(1, 3, 1), intent(2, 5, 1)]), 0))
    t.ok(hasValue(siblings([version(3, 1), deleted]), 0), 'a value without a vote')
  }
)

t.test('votes: a value that was written without a vote → neither an intent nor a merge drops it', async t => {
  const [plain, value] = [version(3, 1), voted(2, 5, 1)]
  const others = siblings([plain, tombstone(4, 1), voted(1, 4, 2)])
  t.strictSame(mergeHeld(others, siblings([value])).versions, [plain, value])
  const { versions } = mergeHeld(merge(others, siblings([value])), intentOf(3, { vnode: 8, counter: 1 }))
  t.strictSame(versions.slice(0, -1), [plain, value])
  t.ok(versions.at(-1)!.tombstone, 'the intent is not a value')
})

t.test("votes: an intent, or a value of a host with gaps → claims none of that host's earlier versions", async t => {
  const context = { vector: [roundsId, 2], cloud: [5, 9] }
  t.strictSame(intentOf(2, { vnode: 5, counter: 9 }).context, context)
  t.strictSame(withValue(emptySiblings, 2, version(5, 9), false).context, context)
})

t.test('votes: an intent, or a stored record whose context has no round → the ballots have to be compared', async t => {
  const replaces = (asked: Siblings, own: Siblings) => replacesAll(outlineOf(encodeSiblings(asked)), encodeSiblings(own))
  const [whole, bare] = [siblings([voted(2, 3, 1)], [roundsId, 2]), siblings([voted(2, 3, 1)])]
  const next = withValue(whole, 2, version(3, 2), true)
  t.ok(replaces(next, whole))
  t.notOk(replaces(next, bare))
  t.notOk(replaces(mergeHeld(whole, intentOf(3, { vnode: 3, counter: 2 })), whole))
})

t.test("shown value: a client's context → names the value that was read, or none", async t => {
  t.equal(serialIn(shownContext(valueOf('1', { modifiedMs: 2 }))), 2_048)
  t.equal(serialIn(shownContext(undefined)), 0)
  t.ok(neverWritten(5).tombstone)
})

t.test('ballot: values of several types in one round → each keeps its own type', async t => {
  for (const type of ['text/html', 'image/png', 'image/png', '']) t.equal(withoutBallot(balloted(7, type)), type)
})

t.test('ballot: a value from when the bucket was plain → still the value, in round 0, whatever its type', async t => {
  const value = valueOf('old')
  t.strictSame(heldIn(siblings([value])), { value, ballot: { round: 0, vnode: 1, counter: 1 }, isOpen: false })
})
