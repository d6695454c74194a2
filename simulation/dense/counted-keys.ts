import type { Minted } from '../../actors/coordinator/writes/put-terms.ts'
import type { Write as VnodeWrite } from '../../actors/vnode/vnode-protocol.ts'
import type { Ref } from '../../bus/bus.ts'
import { hexOf } from '../../model/hex-word.ts'
import { type Key, keyText } from '../../model/key.ts'
import { decodeSiblings, digestOf } from '../../model/versions/siblings-codec.ts'
import { includesAmounts } from '../checks/linearizability.ts'
import { CountAmounts, countFields } from '../clients/count-amounts.ts'
import type { SeenMessage } from '../cluster/watched-system.ts'
import type { Write } from './call-history.ts'
import { oneOf } from './dense-scenario.ts'
import type { DenseCall, DenseWorld } from './dense-subject.ts'
import { UnvotedKeys, type WriteFields } from './unvoted-keys.ts'

const callNames = ['get', 'count', 'set', 'take', 'touch', 'delete'] as const
type CallName = (typeof callNames)[number]

/** What the first step of a take has read. */
interface Taking {
  readonly etag: string
  readonly shown: readonly number[]
}

/**
 * Counts and takes on the keys of a plain bucket. A number is checked like a set of the calls that it includes: none is there twice,
 * none returns after a set or delete, and a count is only lost to a concurrent one at another owner.
 */
export class CountedKeys extends UnvotedKeys {
  readonly properties = { resolver: 'siblings' } as const
  readonly #mix: readonly CallName[]
  readonly #amounts: CountAmounts
  /** The counts and sets of each key, by their amount. */
  readonly #writes = new Map<Key, Map<number, Write>>()
  /** By client and key. */
  readonly #taking = new Map<string, Taking>()
  /** The counts that vnodes were asked to mint, by the address for the reply. */
  readonly #asked = new Map<string, readonly Write[]>()
  /** The vnode id under which each count was minted. */
  readonly #minters = new Map<Write, number>()

  constructor(world: DenseWorld) {
    super(world)
    this.#amounts = new CountAmounts(world.dice)
    this.#mix = [
      'get',
      'count',
      'count',
      ...this.drawMix(callNames, 'count', oneOf(world.dice, ['delete', 'take', 'set'] as const))
    ]
  }

  call(client: string, key: Key): DenseCall | undefined {
    const place = `${client} ${key}`
    const taking = this.#taking.get(place)
    if (this.#taking.delete(place)) return this.#write(client, key, 'take', taking)
    const name = this.drawCall(key, this.#mix)
    if (name === undefined || ((name === 'count' || name === 'set') && !this.#amounts.hasMore(key))) return undefined
    if (name === 'count') return this.#amounts.burst(key, () => this.#write(client, key, name))
    if (name !== 'get' && name !== 'take') return this.#write(client, key, name)
    return this.get(client, key, (record, shown) => {
      if (name === 'take' && shown.length > 0) this.#taking.set(place, { etag: hexOf(digestOf(record)), shown })
    })
  }

  #write(client: string, key: Key, name: Exclude<CallName, 'get'>, taking?: Taking): DenseCall {
    const kind = name === 'touch' ? name : name === 'count' || name === 'set' ? 'put' : 'delete'
    const ttlMs = kind === 'delete' ? 0 : this.drawTtlMs(kind === 'touch')
    const write = this.history.begin(client, key, { kind, seen: [], replacesAll: name !== 'count' && name !== 'touch', ttlMs })
    const amount = kind === 'put' ? this.#amounts.next(key) : 0
    if (kind === 'put') this.#writes.set(key, (this.#writes.get(key) ?? new Map()).set(amount, write))
    const count = countFields(amount)
    const fields: Record<typeof name, WriteFields> = {
      count: { ...count, value: Buffer.from(count.value).toString() },
      set: { value: `${amount}`, mode: 'set' },
      touch: { mode: 'touch' },
      delete: { isDelete: true },
      take: { isDelete: true, ifMatch: taking?.etag ?? '' }
    }
    const read = this.history.beginRead(client)
    return this.attempt(client, write, fields[name], reply => {
      // The result of a count, and the condition of a take, show as much as a read.
      if (reply?.kind === 'written' && (name === 'count' || name === 'take')) {
        const shown = taking?.shown ?? this.idsIn(key, [Buffer.from(reply.value!).toString()])
        if (name === 'count' && !shown.includes(write.event.id)) this.#report(key, `a count of ${amount} returns ${reply.value}`)
        this.history.endRead(read, key, shown, reply.strength === 'strong', write)
      }
      this.history.end(write, reply)
    })
  }

  override saw(seen: SeenMessage): void {
    super.saw(seen)
    const message = seen.message as VnodeWrite | Minted
    if (message.kind === 'write' && message.counting !== undefined) {
      const counts = message.counting.counts.map(({ by }) => this.#writes.get(message.key)!.get(by)!)
      this.#asked.set(idOf(message.replyTo), counts)
    }
    if (message.kind !== 'minted' || message.counted === undefined) return
    for (const [at, count] of this.#asked.get(idOf(seen.to))!.entries()) {
      if ('code' in message.counted[at]!) continue
      if (this.#minters.has(count)) this.#report(count.event.key, `the count ${count.event.id} is applied twice`)
      this.#minters.set(count, decodeSiblings(message.siblings).versions[0]!.vnode)
    }
  }

  protected idsIn(key: Key, values: readonly string[]): number[] {
    return values.flatMap(value => {
      const included = [...(this.#writes.get(key) ?? [])].filter(([amount]) => includesAmounts(value, `${amount}`))
      const sum = included.reduce((total, [amount]) => total + amount, 0)
      const sets = included.filter(([, { replacesAll }]) => replacesAll).length
      if (`${sum}` !== value || sum === 0 || sets > 1) this.#report(key, `no series of calls has the result ${value}`)
      return included.map(([, { event }]) => event.id)
    })
  }

  /** Every count replaces a version. The checks of reads show whether it has kept the number. */
  protected replaced(): void {}

  mayHaveEnded(value: Write, writes: readonly Write[]): boolean {
    const { history } = this
    const minter = this.#minters.get(value)
    // It wins when it turns up, however late that is.
    const isUnseenReset = (write: Write): boolean =>
      write.replacesAll && write.event.fate !== 'refused' && !history.follows(value, write)
    const isRival = (write: Write): boolean =>
      minter !== undefined &&
      (this.#minters.get(write) ?? minter) !== minter &&
      !history.follows(write, value) &&
      write.lastMs + this.slackMs >= value.begunMs
    return (
      this.#mayBeInDisorder(value, writes) || writes.some(write => write !== value && (isUnseenReset(write) || isRival(write)))
    )
  }

  mayReturn(value: Write, _remover: Write | undefined, writes: readonly Write[]): boolean {
    return this.#mayBeInDisorder(value, writes)
  }

  /** Whatever has expired hides no count any more. Between the counts of several owners, the hosts' clocks decide. */
  #mayBeInDisorder(value: Write, writes: readonly Write[]): boolean {
    const nowMs = this.world.cluster.clock.now()
    if (writes.some(write => this.expiryMsOf(write) <= nowMs)) return true
    const minters = new Set(writes.flatMap(write => this.#minters.get(write) ?? []))
    return minters.size > 1 && (this.slackMs > 1 || this.world.isRolledBack(value.event.key))
  }

  #report(key: Key, text: string): void {
    this.world.report('I61', key, `${keyText(key)}: ${text}`)
  }
}

function idOf({ address, incarnation, correlation }: Ref): string {
  return `${address} ${incarnation} ${correlation}`
}
