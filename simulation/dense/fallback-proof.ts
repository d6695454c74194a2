import type { Write } from '../../actors/vnode/vnode-protocol.ts'
import { hostOf } from '../../bus/bus.ts'
import { type CausalContext, covers } from '../../model/causal-context.ts'
import { type Key, keyText } from '../../model/key.ts'
import { hintKeyOf, isHintKey, keyOfHint } from '../../model/repair/hint.ts'
import { contextOfBytes, decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { type Dot, epochOf, isSameDot, fallbackEpochs, uidOf } from '../../model/versions/version-vector.ts'
import type { StoreWrite } from '../cluster/simulated-cluster.ts'
import type { SeenMessage } from '../cluster/watched-system.ts'
import type { DenseWorld } from './dense-subject.ts'
import { recordText } from './dense-trace.ts'

/** What one host knows of one key as a fallback. */
interface Fallback {
  readonly minted: Dot[]
  /** The contexts of its hints, by their keys. */
  readonly hints: Map<Key, CausalContext>
  /** The contexts that writers have brought. */
  readonly given: CausalContext[]
}

/**
 * A fallback forgets what it has delivered. So its next write may claim an earlier dot of its own only if it still has it, or the
 * writer had seen it.
 * @see docs/decisions/0010-stand-ins-mint-under-their-own-id.md
 */
export class FallbackProof {
  readonly #world: DenseWorld
  /** By host and key. */
  readonly #fallbacks = new Map<string, Fallback>()

  constructor(world: DenseWorld) {
    this.#world = world
  }

  saw({ to, message }: SeenMessage): void {
    if (message.kind !== 'write' || (message as Write).fallbackFor === undefined) return
    const { key, context, renews } = message as Write
    this.#fallbackAt(hostOf(to.address), key).given.push(...[context, renews?.context].filter(each => each !== undefined))
  }

  /** Sees each write of any store, hints included. */
  wrote({ machine, partition, key: hintKey, record }: StoreWrite): void {
    if (!isHintKey(hintKey)) return
    const key = keyOfHint(hintKey)
    const { minted, hints, given } = this.#fallbackAt(machine.name, key)
    if (record === undefined) return void hints.delete(hintKey)
    const { context, versions } = decodeSiblings(record)
    const isOwn = ({ vnode }: Dot): boolean => uidOf(vnode) === machine.uid && epochOf(vnode) >= fallbackEpochs
    const fresh = versions.find(version => isOwn(version) && !minted.some(dot => isSameDot(dot, version)))
    // A hint whose erasure has failed is still on the disk.
    const stored = this.#world.cluster.machines.flatMap(
      ({ uid }) => machine.disk.pairs(partition)?.get(hintKeyOf(uid, key)) ?? []
    )
    const known = [...hints.values(), ...given, ...stored.map(each => contextOfBytes(each))]
    const isClaimed = ({ vnode, counter }: Dot): boolean =>
      covers(context, vnode, counter) && !known.some(each => covers(each, vnode, counter))
    if (fresh !== undefined && minted.some(isClaimed))
      this.#world.report(
        'I5',
        key,
        `${keyText(key)}: ${machine.name} is a fallback and stores ${recordText(record)}, which claims a write that it has not seen`
      )
    if (fresh !== undefined) minted.push(fresh)
    hints.set(hintKey, context)
  }

  #fallbackAt(host: string, key: Key): Fallback {
    const place = `${host} ${key}`
    if (!this.#fallbacks.has(place)) this.#fallbacks.set(place, { minted: [], hints: new Map(), given: [] })
    return this.#fallbacks.get(place)!
  }
}
