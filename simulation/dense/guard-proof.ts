import type { FloorAgentMessage } from '../../actors/repair/floors/floor-agent-protocol.ts'
import { vnodeNameOf } from '../../actors/ring/ring-view.ts'
import type { VnodeMessage } from '../../actors/vnode/vnode-protocol.ts'
import { actorOf } from '../../bus/bus.ts'
import { type Key, keyText, systemKeysEnd } from '../../model/key.ts'
import { isHintKey, keyOfHint } from '../../model/repair/hint.ts'
import { decodeSiblings } from '../../model/versions/siblings-codec.ts'
import { covers, type Dot } from '../../model/versions/version-vector.ts'
import type { StoreWrite } from '../cluster/simulated-cluster.ts'
import type { SeenMessage } from '../cluster/watched-system.ts'
import type { DenseWorld } from './dense-subject.ts'

/** A hint, and since when its host has had it. */
interface KeptHint extends Pick<StoreWrite, 'machine' | 'partition' | 'key'> {
  readonly sinceMs: number
}

/** When a floor agent or an eraser has last asked about a partition. */
interface Asked {
  guardMs: number
  preparedMs: number
  /** The round before has prepared by then, so the present one had not begun. */
  beforeMs: number
}

/**
 * Floors and erasures first ask every host, and their proofs rest on the answers: no host had hints, and a floor covers only what was
 * minted before. Harm needs a fallback that mints at the wrong moment, so this checks those premises on the disks.
 * @see docs/decisions/0009-tombstones-by-floors.md
 * @see docs/decisions/0035-erasing-expired-values.md
 */
export class GuardProof {
  readonly #world: DenseWorld
  /** By host and key of the hint. */
  readonly #hints = new Map<string, KeptHint>()
  /** When a store first took each dot. */
  readonly #minted = new Map<string, Dot & { readonly atMs: number }>()
  /** By the address of the asking actor and the name of the vnode. */
  readonly #asked = new Map<string, Asked>()

  constructor(world: DenseWorld) {
    this.#world = world
  }

  /** Sees each write of any store, hints included. */
  wrote({ machine, partition, key, before, record }: StoreWrite): void {
    const atMs = this.#world.cluster.clock.now()
    const isHint = isHintKey(key)
    if (isHint && record === undefined) this.#hints.delete(`${machine.name} ${key}`)
    else if (isHint && before === undefined) this.#hints.set(`${machine.name} ${key}`, { machine, partition, key, sinceMs: atMs })
    if (record === undefined || (!isHint && key <= systemKeysEnd)) return
    for (const { vnode, counter } of decodeSiblings(record).versions)
      if (!this.#minted.has(`${vnode}:${counter}`)) this.#minted.set(`${vnode}:${counter}`, { vnode, counter, atMs })
  }

  saw({ atMs, from, to, message }: SeenMessage): void {
    if (from === undefined) return
    const request = message as VnodeMessage | FloorAgentMessage
    if (request.kind === 'ask-guard') this.#askedBy(from, vnodeNameOf(request.partition)).guardMs = atMs
    else if (request.kind === 'prepare-floor') {
      const asked = this.#askedBy(from, actorOf(to.address))
      if (atMs > asked.preparedMs) Object.assign(asked, { beforeMs: asked.preparedMs, preparedMs: atMs })
    } else if (request.kind === 'raise-floor')
      this.#checkFloor(request.floor, actorOf(to.address), this.#askedBy(from, actorOf(to.address)))
    else if ((request.kind === 'write' || request.kind === 'replicate') && actorOf(from) === 'eraser') {
      const hint = this.#hintsSince(this.#askedBy(from, actorOf(to.address)).guardMs).find(
        ({ key }) => keyOfHint(key) === request.key
      )
      if (hint !== undefined) this.#report('I32', hint, 'its values are erased')
    }
  }

  #checkFloor(floor: readonly number[], vnode: string, { guardMs, beforeMs }: Asked): void {
    const hint = this.#hintsSince(beforeMs).find(({ partition }) => vnodeNameOf(partition) === vnode)
    if (hint !== undefined) this.#report('I5', hint, 'a floor is raised')
    for (const dot of this.#minted.values())
      if (dot.atMs > guardMs && covers(floor, dot.vnode, dot.counter))
        this.#world.report(
          'I5',
          undefined,
          `a floor of ${vnode} covers a dot that was minted after its round had asked the hosts`
        )
  }

  #askedBy(actor: string, vnode: string): Asked {
    const place = `${actor} ${vnode}`
    if (!this.#asked.has(place)) this.#asked.set(place, { guardMs: 0, preparedMs: 0, beforeMs: 0 })
    return this.#asked.get(place)!
  }

  /** A host that has left may still get a hint, but only of a request that has ended without it. */
  #hintsSince(ms: number): KeptHint[] {
    return [...this.#hints.values()].filter(
      ({ machine, partition, key, sinceMs }) =>
        sinceMs < ms && !this.#world.cluster.isGone(machine.name) && machine.disk.flushedPairs(partition)?.has(key) === true
    )
  }

  #report(invariant: string, hint: KeptHint, what: string): void {
    const key: Key = keyOfHint(hint.key)
    this.#world.report(invariant, key, `${keyText(key)}: ${what}, although ${hint.machine.name} has had a hint for it all along`)
  }
}
