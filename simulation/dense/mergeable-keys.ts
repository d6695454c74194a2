import type { BucketProperties } from '../../model/bucket-properties.ts'
import { isErased } from '../../model/deletes/erasure.ts'
import { type Key, keyText } from '../../model/key.ts'
import { mutationType } from '../../model/mergeable/mutation.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import type { StoreWrite } from '../cluster/simulated-cluster.ts'
import type { Write } from './call-history.ts'
import { oneOf } from './dense-scenario.ts'
import type { DenseCall, DenseWorld } from './dense-subject.ts'
import { UnvotedKeys, type WriteFields } from './unvoted-keys.ts'

const callNames = ['get', 'change', 'remove', 'assign', 'touch', 'delete'] as const
type CallName = (typeof callNames)[number]

/** An operation with an id, which its client sends until it is acknowledged. */
interface Retried {
  readonly write: Write
  readonly fields: WriteFields
}

/** Each increment of a key is another power of this base. So a sum tells how often each one has counted. */
const base = 3
/** Higher powers would exceed a counter's limit. */
const incrementsMax = 30
const attemptsMax = 4

/**
 * Rivals on counters, sets or maps. Each increment and each element is a value of its own, which has to count once until something
 * removes it. A map has a counter and a set as its fields.
 */
export class MergeableKeys extends UnvotedKeys {
  readonly properties: Partial<BucketProperties>
  readonly #type: 'counter' | 'set' | 'map'
  readonly #mix: readonly CallName[]
  /** Share of the operations that have an id. Those ids keep tombstones from being purged. */
  readonly #idShare: number
  /** By client. */
  readonly #retried = new Map<string, Retried>()
  /** The increments of each key, in the order of their powers. */
  readonly #increments = new Map<Key, Write[]>()
  /** When a replica has last erased or purged each key, and so has forgotten its ids. */
  readonly #forgottenMs = new Map<Key, number>()

  constructor(world: DenseWorld) {
    super(world)
    const { dice } = world
    this.#type = oneOf(dice, ['counter', 'set', 'map'] as const)
    this.properties = { type: this.#type }
    this.#mix = ['get', ...this.drawMix(callNames, 'change', 'delete')]
    this.#idShare = oneOf(dice, [0, 0, 0.3, 1])
  }

  call(client: string, key: Key): DenseCall | undefined {
    const { dice } = this.world
    const retried = this.#retried.get(client)
    if (retried !== undefined) return this.#operate(client, retried, true)
    const name = this.drawCall(key, this.#mix)
    if (name === undefined) return undefined
    const counts = this.#type === 'map' ? dice.next() < 0.5 : this.#type === 'counter'
    const increments = this.#increments.get(key) ?? []
    if (name === 'delete' || name === 'touch') return this.#writeWhole(client, key, name)
    if (name === 'get' || (counts && increments.length === incrementsMax)) return this.get(client, key)
    const removed = name === 'remove' && !counts ? this.#drawElement(key) : undefined
    const ttlMs = this.drawTtlMs()
    const write = this.history.begin(client, key, {
      kind: removed === undefined ? 'put' : 'delete',
      seen: [],
      replacesAll: name === 'assign',
      removes: removed,
      ttlMs
    })
    const { id } = write.event
    const amount = base ** increments.length
    if (counts) this.#increments.set(key, [...increments, write])
    const content = counts ? amount : [removed?.event.id ?? id]
    const inField = this.#type === 'map' ? { [counts ? 'count' : 'items']: content } : content
    if (name === 'assign') return this.#operate(client, { write, fields: { value: JSON.stringify(inField) } }, false)
    const hasId = dice.next() < this.#idShare
    const body = {
      ...(hasId && { id: oneOf(dice, [`${client}:${id}`, `order-${id}`]) }),
      [counts ? 'increment' : removed === undefined ? 'add' : 'remove']: inField
    }
    return this.#operate(client, { write, fields: { value: JSON.stringify(body), contentType: mutationType } }, hasId)
  }

  #writeWhole(client: string, key: Key, kind: 'delete' | 'touch'): DenseCall {
    const isDelete = kind === 'delete'
    const write = this.history.begin(client, key, {
      kind,
      seen: [],
      replacesAll: isDelete,
      ttlMs: isDelete ? 0 : this.drawTtlMs(true)
    })
    return this.attempt(client, write, isDelete ? { isDelete } : { mode: 'touch' }, reply => this.history.end(write, reply))
  }

  #operate(client: string, operation: Retried, hasId: boolean): DenseCall {
    const { write, fields } = operation
    const { key } = write.event
    const read = this.history.beginRead(client)
    return this.attempt(client, write, fields, given => {
      const mayRetry = hasId && write.attempts + 1 < attemptsMax
      // Some replies are lost on their way to the client.
      const reply = mayRetry && this.world.dice.next() < 0.2 ? undefined : given
      if (reply?.kind === 'refused' && reply.fault.code === 'bad_request')
        this.world.report('I8', key, `${fields.value} on ${keyText(key)} is refused: ${reply.fault.detail}`)
      this.history.end(write, reply, mayRetry)
      if (write.event.fate === 'open') this.#retried.set(client, operation)
      else this.#retried.delete(client)
      if (reply?.kind === 'written' && reply.value !== undefined)
        this.history.endRead(read, key, this.idsIn(key, [Buffer.from(reply.value).toString()]), reply.strength === 'strong')
    })
  }

  /** One of the last elements that were added. */
  #drawElement(key: Key): Write | undefined {
    const added = this.history.writesTo(key).filter(write => write.kind === 'put' && !this.#isIncrement(write))
    return added.at(-1 - this.world.dice.below(4))
  }

  #isIncrement(write: Write): boolean {
    return this.#increments.get(write.event.key)?.includes(write) === true
  }

  override wrote(write: StoreWrite): void {
    const { key, before, record } = write
    const forgets = record === undefined || decodeSiblings(record).versions.some(isErased)
    if (before !== undefined && forgets) this.#forgottenMs.set(key, this.world.cluster.clock.now())
    super.wrote(write)
  }

  protected idsIn(key: Key, [text]: readonly string[]): number[] {
    const value: unknown = text === undefined ? {} : JSON.parse(text)
    const whole = typeof value === 'number' ? { count: value } : Array.isArray(value) ? { items: value } : value
    const { count = 0, items = [] } = whole as { count?: number; items?: number[] }
    const ids = [...items]
    let rest = count
    for (const write of this.#increments.get(key) ?? []) {
      const times = rest % base
      rest = (rest - times) / base
      for (let each = 0; each < (this.#mayCountAgain(write) ? Math.min(times, 1) : times); each++) ids.push(write.event.id)
    }
    if (rest !== 0 || count < 0)
      this.world.report('I8', key, `${keyText(key)} counts ${count}, which is not a sum of its increments`)
    return ids
  }

  /** Once a key has forgotten an id, a retry counts as a new operation. */
  #mayCountAgain({ attempts, begunMs, event }: Write): boolean {
    const isRepeated = attempts > 1 || (attempts === 1 && event.fate === 'open')
    return isRepeated && (this.#forgottenMs.get(event.key) ?? 0) > begunMs
  }

  protected replaced(): void {}

  /** The parts of a value expire together, by the time to live of the last operation. */
  mayHaveEnded(value: Write, writes: readonly Write[]): boolean {
    const nowMs = this.world.cluster.clock.now()
    return writes.some(write => this.expiryMsOf(write) <= nowMs && (write === value || !this.history.follows(value, write)))
  }

  mayReturn(value: Write, remover: Write | undefined, writes: readonly Write[]): boolean {
    if (this.#mayCountAgain(value)) return true
    if (remover === undefined || !this.#isIncrement(value)) return false
    // An increment that is concurrent with a delete or put brings back what its host had counted.
    return writes.some(
      write =>
        write !== remover &&
        this.#isIncrement(write) &&
        write.event.fate !== 'refused' &&
        !this.history.follows(write, remover) &&
        !(this.history.follows(remover, write) && !write.isDoubtful)
    )
  }
}
