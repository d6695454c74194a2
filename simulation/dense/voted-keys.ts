import {
  expiryMsOf,
  type Got,
  type PutRequest,
  type StoreReply,
  type StoreRequest
} from '../../actors/coordinator/coordinator-protocol.ts'
import type { Ref } from '../../bus/bus.ts'
import { heldIn } from '../../model/consistent/held.ts'
import { type Key, keyText } from '../../model/key.ts'
import { shownVersions } from '../../model/mergeable/folded.ts'
import type { Siblings } from '../../model/versions/siblings.ts'
import { decodeSiblingsOrEmpty, digestOf } from '../../model/versions/siblings-codec.ts'
import { KeyHistories } from '../checks/key-histories.ts'
import type { KeyOperation } from '../checks/linearizability.ts'
import { type CountAmounts, countFields, withResult } from '../clients/count-amounts.ts'
import { plainPut } from '../clients/plain-put.ts'
import type { StoreWrite } from '../cluster/simulated-cluster.ts'
import type { SeenMessage } from '../cluster/watched-system.ts'
import { oneOf } from './dense-scenario.ts'
import type { DenseCall, DenseSubject, DenseWorld } from './dense-subject.ts'
import { VoteProof } from './vote-proof.ts'

const callNames = ['get', 'put', 'create', 'swap', 'delete', 'delete-if', 'touch', 'stale-swap'] as const
/** A take is a get, which the client follows with `delete-if`. */
const countingNames = ['get', 'count', 'take', 'put', 'swap', 'delete', 'touch'] as const
type CallName = (typeof callNames | typeof countingNames)[number]

/** The calls of a counting run that need an amount. */
const valueNames: readonly CallName[] = ['count', 'put', 'swap']

/** A value that a client has read or written. */
interface Known {
  readonly value: string
  readonly etag: string
}

/** A call as the history will have it if it succeeds. */
type Attempt = Pick<KeyOperation, 'kind' | 'expected' | 'value' | 'by'> & { readonly ttlMs?: number }

/** Longer than any run. */
const lastingMs = 3_600_000
const noBytes = new Uint8Array(0)

/** Rivals on the keys of a consistent bucket. Each key's history must be linearizable, and its votes must follow the proof. */
export class VotedKeys implements DenseSubject {
  readonly properties = { type: 'consistent', home: 'dc1' } as const
  readonly #world: DenseWorld
  readonly #histories: KeyHistories
  readonly #proof: VoteProof
  /** The calls of this run, each as often as its weight says. */
  readonly #mix: readonly CallName[]
  /** The times to live from which each write draws; 0: none. */
  readonly #ttlsMs: readonly number[]
  /** By client and key. */
  readonly #known = new Map<string, Known>()
  /** The clients and keys whose next call is the delete of a take. */
  readonly #taking = new Set<string>()
  readonly #amounts: CountAmounts | undefined
  #values = 0

  /** @param amounts set if the keys are counted and taken */
  constructor(world: DenseWorld, amounts?: CountAmounts) {
    const { dice, cluster } = world
    this.#world = world
    this.#histories = new KeyHistories(() => cluster.clock.now())
    this.#proof = new VoteProof(world)
    this.#amounts = amounts
    const names: readonly CallName[] = amounts === undefined ? callNames : countingNames
    const weighted = names.flatMap(name => Array<CallName>(oneOf(dice, [0, 0, 1, 3])).fill(name))
    const briefMs = oneOf(dice, [15, 40, 100])
    this.#ttlsMs = oneOf(dice, [[0], [0], [0], [0, briefMs], [briefMs, briefMs, lastingMs]])
    // Keys have to end in some way, or nothing would be purged.
    const ending: readonly CallName[] = this.#ttlsMs.length === 1 ? ['delete', 'delete'] : ['get', 'get', 'touch']
    const adding =
      amounts === undefined ? [oneOf(dice, ['put', 'create'] as const)] : (['count', 'count', 'count', 'take'] as const)
    this.#mix = ['get', ...adding, ...ending, ...weighted]
  }

  call(client: string, key: Key): DenseCall | undefined {
    const name = this.#taking.delete(`${client} ${key}`) ? 'delete-if' : oneOf(this.#world.dice, this.#mix)
    if (valueNames.includes(name) && this.#amounts?.hasMore(key) === false) return undefined
    const call = (): DenseCall => this.#call(client, key, name)
    return name === 'count' ? this.#amounts!.burst(key, call) : call()
  }

  #call(client: string, key: Key, name: CallName): DenseCall {
    const { cluster, say } = this.#world
    const place = `${client} ${key}`
    const [request, attempt] = this.#draw(name, key, this.#known.get(place))
    const calledMs = cluster.clock.now()
    return {
      request,
      ended: reply => {
        const counted = name === 'count' && reply?.kind === 'written' ? withResult(attempt, reply.value!) : attempt
        const done = reply?.kind === 'got' ? { ...attempt, value: valueAt(reply, cluster.clock.wallMs()) } : counted
        if (name === 'take' && done.value !== null) this.#taking.add(place)
        const etag = done.value === null ? undefined : etagIn(reply)
        if (etag !== undefined) this.#known.set(place, { value: done.value!, etag })
        const operation = operationOf(done, reply, calledMs, cluster.clock.now())
        if (operation !== undefined) this.#histories.add(key, operation)
        const outcome = reply?.kind === 'refused' ? `${reply.fault.code} ${reply.fault.outcome}` : reply?.kind
        say?.(`${client} ${keyText(key)} ${JSON.stringify(done)} since ${(calledMs / 1000).toFixed(4)}: ${outcome}`)
      }
    }
  }

  #draw(name: CallName, key: Key, known: Known | undefined): [DenseCall['request'], Attempt] {
    const value = `${this.#amounts !== undefined && valueNames.includes(name) ? this.#amounts.next(key) : ++this.#values}`
    const drawnMs = oneOf(this.#world.dice, this.#ttlsMs)
    const ttlMs = name === 'touch' ? drawnMs || lastingMs : drawnMs
    if (ttlMs > 0 && ttlMs < lastingMs) this.#world.expiresIn(ttlMs)
    const put =
      (more: Partial<PutRequest>) =>
      (replyTo: Ref<StoreReply>): StoreRequest => ({
        ...plainPut({ key, value: Buffer.from(value), replyTo }),
        ttlSeconds: ttlMs / 1000,
        ...more
      })
    const remove =
      (ifMatch: string) =>
      (replyTo: Ref<StoreReply>): StoreRequest => ({
        kind: 'delete',
        key,
        context: undefined,
        ifMatch,
        options: {},
        hops: 0,
        replyTo
      })
    const written = { value, ttlMs }
    if (name === 'count') return [put(countFields(Number(value))), { kind: 'add', value: null, by: Number(value), ttlMs }]
    if (name === 'put') return [put({}), { kind: 'write', ...written }]
    if (name === 'create') return [put({ mode: 'create' }), { kind: 'swap', expected: null, ...written }]
    if (name === 'touch') return [put({ mode: 'touch', value: noBytes }), { kind: 'touch', value: null, ttlMs }]
    if (name === 'stale-swap') return [put({ ifMatch: 'abc' }), { kind: 'swap', expected: 'never written', ...written }]
    if (name === 'delete') return [remove(''), { kind: 'write', value: null }]
    if (name === 'get' || name === 'take' || known === undefined)
      return [replyTo => ({ kind: 'get', key, options: {}, hops: 0, replyTo }), { kind: 'read', value: null }]
    if (name === 'swap') return [put({ ifMatch: known.etag }), { kind: 'swap', expected: known.value, ...written }]
    return [remove(known.etag), { kind: 'swap', expected: known.value, value: null }]
  }

  wrote(write: StoreWrite): void {
    this.#proof.wrote(write)
  }

  saw(seen: SeenMessage): void {
    this.#proof.saw(seen)
  }

  leftoverIn(siblings: Siblings): string | undefined {
    const { value } = heldIn(siblings)
    if (siblings.versions.some(version => version !== value && !version.tombstone)) return 'a value that was replaced'
    // Intents alone start no floor's round. They go with the next tombstone of their partition.
    if (value === undefined) return undefined
    if (value.tombstone) return mayKeepTombstones(this.#world) ? undefined : 'its tombstones'
    const isBrief = value.expiresMs !== 0 && value.expiresMs < this.#world.cluster.clock.wallMs() + lastingMs / 2
    return isBrief ? 'a value that has expired' : undefined
  }

  check(key: Key, [value]: readonly string[], calledMs: number): void {
    this.#histories.add(key, { kind: 'read', value: value ?? null, calledMs, returnedMs: this.#histories.nowMs })
    const { result, text } = this.#histories.judge(key)
    if (result !== 'linearizable') this.#world.report(result === 'violated' ? 'I31' : 'the history is checked', key, text)
  }
}

/** If an id has lost a write or was replaced, its tombstones stay for minutes. */
function mayKeepTombstones({ scenario, cluster }: DenseWorld): boolean {
  const hasFailed = scenario.faults.some(({ kind }) => kind === 'disk-full' || kind === 'disk-failing')
  return hasFailed || cluster.machines.some(({ epochs }) => epochs > 1)
}

function etagIn(reply: StoreReply | undefined): string | undefined {
  if (reply?.kind === 'got') return digestOf(reply.siblings).toString(16)
  return reply?.kind === 'written' ? reply.digest?.toString(16) : undefined
}

/** What a door shows for a reply that reaches it at this time. */
function valueAt(got: Got, wallMs: number): string | null {
  const [version] = shownVersions(decodeSiblingsOrEmpty(got.siblings), expiryMsOf(got, wallMs))
  return version === undefined ? null : Buffer.from(version.value).toString()
}

/** @returns undefined if the call has neither changed nor shown anything */
function operationOf(attempt: Attempt, reply: StoreReply | undefined, calledMs: number, nowMs: number): KeyOperation | undefined {
  const { ttlMs = 0, ...done } = attempt
  const fault = reply?.kind === 'refused' ? reply.fault : undefined
  const known = { calledMs, returnedMs: nowMs }
  if (fault?.code === 'key_exists' || fault?.code === 'precondition_failed') return { ...done, kind: 'refused', ...known }
  if (reply?.kind === 'written' && done.kind === 'touch' && reply.digest === undefined) return { ...done, kind: 'read', ...known }
  const isUnknown = reply === undefined || fault !== undefined
  if (fault?.outcome === 'refused' || (isUnknown && done.kind === 'read')) return undefined
  const returnedMs = isUnknown ? Number.POSITIVE_INFINITY : nowMs
  // Hosts count a time to live in whole milliseconds.
  return { ...done, calledMs, returnedMs, ...(ttlMs > 0 && { expires: [calledMs + ttlMs - 1, returnedMs + ttlMs + 1] }) }
}
