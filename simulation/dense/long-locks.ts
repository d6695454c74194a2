import { type ClaimReply, LockClaim } from '../../api/client/locks/lock-claim.ts'
import { type Key, keyOfText, keyText, lockBucket } from '../../model/key.ts'
import { treeOf } from '../clients/client-crew.ts'
import { type Locker, locker, type LockerArguments } from '../clients/lock-crew.ts'
import { lockerName } from './hold-ups.ts'
import { type DenseWorld, lastingMs } from './dense-subject.ts'

/** Mean time between two claims, and the longest for which one holds its lock. */
const pauseMs = 100
const holdMsMax = 20
/** Well above `limits.lateMarginMs`, which would otherwise hide a release that waits too briefly. */
const timeoutMs = 800
/** Share of a request's timeout after which the client gives it up, as when its connection is lost. */
const patienceShare = 0.05

/** Takes and releases locks that outlast the run, with the product's `LockClaim`. No attempt may take one again after its release. */
export class LongLocks {
  /** The locks whose release the cluster has confirmed. */
  readonly released = new Set<Key>()
  readonly #world: DenseWorld
  #claims = 0
  #open = 0

  constructor(world: DenseWorld, hosts: () => readonly string[], isOver: () => boolean) {
    this.#world = world
    const next = (client: Locker): void => {
      if (isOver()) return
      this.#claim(client)
      client.clock.after(2 * pauseMs * client.random(), () => next(client))
    }
    const args: LockerArguments = { hosts, threads: 1, rate: 1, patienceShare, onIdle: next }
    world.cluster.simulation.host(lockerName).thread('client', { tree: treeOf(locker, args) })
  }

  get isBusy(): boolean {
    return this.#open > 0
  }

  /** @param values what the last read of a released lock has returned */
  check(key: Key, values: readonly string[]): void {
    if (values.length > 0) this.#world.report('a released lock stays free', key, `${keyText(key)} is held after its release`)
  }

  #claim(client: Locker): void {
    const { say } = this.#world
    const key = keyOfText(lockBucket, `long-${++this.#claims}`)
    let last: ClaimReply | undefined
    this.#open++
    const claim: LockClaim = new LockClaim(
      { key, holder: Buffer.from(`"${this.#claims}"`), ttlSeconds: lastingMs / 1000, waitMs: timeoutMs, timeoutMs },
      {
        clock: client.clock,
        random: client.random,
        ask: (request, leftMs, onReply) =>
          client.ask(request, leftMs, reply => {
            say?.(`${lockerName} ${keyText(key)} ${request.kind}: ${'code' in reply ? reply.code : reply.kind}`)
            onReply((last = reply))
          }),
        onTaken: () => pauseMs,
        onHeld: () => void client.clock.after(holdMsMax * client.random(), () => claim.end()),
        onEnded() {},
        onOver: () => {
          this.#open--
          // A claim that cannot reach the cluster leaves its lock to expire.
          if (last !== undefined && (!('code' in last) || last.code === 'precondition_failed')) this.released.add(key)
        }
      }
    )
  }
}
