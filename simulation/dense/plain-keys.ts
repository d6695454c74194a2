import { restampsMax } from '../../actors/coordinator/writes/put-rules.ts'
import type { Write as VnodeWrite } from '../../actors/vnode/vnode-protocol.ts'
import type { BucketProperties } from '../../model/bucket-properties.ts'
import type { CausalContext } from '../../model/causal-context.ts'
import { hexOf } from '../../model/hex-word.ts'
import { bucketOf, type Key, keyText } from '../../model/key.ts'
import { contextForClient, live, type Sibling, type Siblings } from '../../model/versions/siblings.ts'
import { decodeSiblings, decodeSiblingsOrEmpty, digestOf } from '../../model/versions/siblings-codec.ts'
import type { StoreWrite } from '../cluster/simulated-cluster.ts'
import type { SeenMessage } from '../cluster/watched-system.ts'
import { idOf, type Write } from './call-history.ts'
import { oneOf } from './dense-scenario.ts'
import { type DenseCall, type DenseWorld, usersKeyOf } from './dense-subject.ts'
import { StampProof } from './stamp-proof.ts'
import { FallbackProof } from './fallback-proof.ts'
import { UnvotedKeys, type WriteFields } from './unvoted-keys.ts'

const callNames = ['get', 'put', 'update', 'set', 'create', 'swap', 'touch', 'delete', 'delete-seen', 'delete-if'] as const
type CallName = (typeof callNames)[number]

/** What a client has last read or written under a key. */
interface Known {
  readonly context: CausalContext
  /** The values that the context covers, expired ones too. */
  readonly seen: readonly number[]
  /** Set after a read that has shown values. */
  readonly read?: { readonly etag: string; readonly shown: readonly number[] } | undefined
}

/** Rivals on keys with plain values, which stay as siblings or of which the last wins. */
export class PlainKeys extends UnvotedKeys {
  readonly properties: Partial<BucketProperties>
  readonly #lastWins: boolean
  readonly #fallbacks: FallbackProof
  readonly #stamps: StampProof | undefined
  readonly #mix: readonly CallName[]
  /** By client and key. */
  readonly #known = new Map<string, Known>()
  /** The writes whose values a store has taken, also as a hint. From then on, clients may read them. */
  readonly #stored = new Set<Write>()

  constructor(world: DenseWorld, resolver: BucketProperties['resolver']) {
    super(world)
    const { dice } = world
    this.properties = { resolver }
    this.#fallbacks = new FallbackProof(world)
    this.#lastWins = resolver === 'last-write-wins'
    this.#stamps = this.#lastWins ? new StampProof(world, this.history) : undefined
    const adding = oneOf(dice, ['put', 'update', 'set'] as const)
    this.#mix = ['get', ...this.drawMix(callNames, adding, oneOf(dice, ['delete', 'delete-seen'] as const))]
  }

  call(client: string, key: Key): DenseCall | undefined {
    const name = this.drawCall(key, this.#mix)
    if (name === undefined) return undefined
    const known = this.#known.get(`${client} ${key}`)
    const isConditional = name === 'swap' || name === 'delete-if'
    const needsContext = isConditional || name === 'update' || name === 'delete-seen'
    if (name === 'get' || (needsContext && known === undefined) || (isConditional && known?.read === undefined))
      return this.get(client, key, (record, shown) => this.#noteRead(client, key, record, shown))
    return this.#write(client, key, name, needsContext ? known : undefined, isConditional ? known!.read : undefined)
  }

  #write(client: string, key: Key, name: CallName, known: Known | undefined, condition: Known['read']): DenseCall {
    const kind = name === 'touch' ? name : name.startsWith('delete') ? 'delete' : 'put'
    const replacesAll = name === 'set' || name === 'delete' || (this.#lastWins && kind !== 'touch')
    const ttlMs = kind === 'delete' ? 0 : this.drawTtlMs(kind === 'touch')
    const write = this.history.begin(client, key, { kind, seen: known?.seen ?? [], replacesAll, ttlMs })
    const { id } = write.event
    const fields: WriteFields = {
      ...(kind === 'delete' ? { isDelete: true } : { value: kind === 'put' ? `${id}` : '' }),
      ...((name === 'set' || name === 'create' || name === 'touch') && { mode: name }),
      context: known?.context,
      ifMatch: condition?.etag ?? ''
    }
    const read = this.history.beginRead(client)
    return this.attempt(client, write, fields, reply => {
      // A condition that has held, and a touch that has found nothing, show as much as a read.
      const foundNothing = reply?.kind === 'written' && (name === 'create' || (name === 'touch' && reply.digest === undefined))
      if (reply?.kind === 'written' && (foundNothing || condition !== undefined))
        this.history.endRead(read, key, condition?.shown ?? [], reply.strength === 'strong', write)
      this.history.end(write, reply)
      this.#stamps?.answered(write)
      if (reply?.kind === 'written' && kind !== 'touch')
        this.#known.set(`${client} ${key}`, { context: reply.context, seen: [id] })
    })
  }

  #noteRead(client: string, key: Key, record: Uint8Array, shown: readonly number[]): void {
    const siblings = decodeSiblingsOrEmpty(record)
    const seen = siblings.versions.filter(({ tombstone }) => !tombstone).map(idOf)
    const read = shown.length === 0 ? undefined : { etag: hexOf(digestOf(record)), shown }
    this.#known.set(`${client} ${key}`, { context: contextForClient(siblings), seen, read })
  }

  override saw(seen: SeenMessage): void {
    super.saw(seen)
    this.#fallbacks.saw(seen)
    if (seen.message.kind !== 'write') return
    const { key, value, tombstone } = seen.message as VnodeWrite
    if (tombstone || value.length === 0 || bucketOf(key) !== this.world.bucket) return
    const write = this.history.write(idOf({ value }))!
    write.isRewritten = this.#stored.has(write) && write.replacesAll
  }

  override noted(write: StoreWrite): void {
    super.noted(write)
    this.#fallbacks.wrote(write)
    this.#stamps?.noted(write)
    if (write.record === undefined || bucketOf(usersKeyOf(write.key)) !== this.world.bucket) return
    for (const version of live(decodeSiblings(write.record))) this.#stored.add(this.history.write(idOf(version))!)
  }

  override wrote(write: StoreWrite): void {
    super.wrote(write)
    this.#stamps?.wrote(write)
  }

  protected idsIn(_key: Key, values: readonly string[]): number[] {
    return values.map(Number)
  }

  protected replaced(key: Key, version: Sibling, { versions }: Siblings): void {
    const value = this.history.write(idOf(version))!
    // A write that is made again, and a touch if the last write wins, replace a value by itself.
    if (versions.some(other => !other.tombstone && idOf(other) === value.event.id)) return
    if ((!this.#lastWins || value.event.fate === 'acknowledged') && !this.history.mayBeGone(value))
      this.world.report('I5', key, `${keyText(key)}: ${value.event.id} is replaced, although no write has seen it`)
  }

  mayHaveEnded(value: Write, writes: readonly Write[]): boolean {
    const { history } = this
    const nowMs = this.world.cluster.clock.now()
    // Each mint may carry the key's stamps a millisecond further ahead of the clocks.
    const aheadMs = this.slackMs + writes.length * (restampsMax + 2)
    const mayWin = (write: Write): boolean =>
      write !== value &&
      write.kind !== 'touch' &&
      write.event.fate !== 'refused' &&
      !history.follows(value, write) &&
      !(write.isDoubtful && write.lastMs + aheadMs < value.begunMs)
    if (this.#lastWins && writes.some(mayWin)) return true
    const touches = writes.filter(({ kind, lastMs }) => kind === 'touch' && lastMs >= value.begunMs)
    // A read or a create may miss a touch, so the check of the disks looks at renewals.
    return [value, ...touches].some(write => this.expiryMsOf(write) <= nowMs)
  }

  mayReturn(): boolean {
    return false
  }
}
