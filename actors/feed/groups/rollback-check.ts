import { type ThreadAddress, threadAddressOf } from '../../../bus/bus.ts'
import { isFault } from '../../../model/fault.ts'
import { marksOf, type ReadonlyMarks } from '../../../model/feed-marks.ts'
import { decodePosition, isOfOtherCluster } from '../../../model/feed-position.ts'
import { dataThreadOf, ownersOf } from '../../ring/ring-view.ts'
import { hasLostMark, lostFormersOf } from '../../vnode/changes/list-head.ts'
import type { FeedPorts } from '../feed-ports.ts'
import { changeListerOf } from '../feed-protocol.ts'
import type { ListDescribed } from '../list-protocol.ts'

/** A position without a verdict. */
interface Unchecked {
  readonly marks: ReadonlyMarks
  readonly untilMs: number
  /** Cleared while all lists that answer have its changes. */
  isSuspect: boolean
}

/** Members of one group have nearly the same position, so further ones would show nothing new. */
const positionsMax = 64
/** How long a round waits for the lists, and the pause before silent owners are asked again. */
const roundMs = 2_000
/** How long silent owners are asked again. */
const patienceMs = 600_000

/**
 * Finds out whether members have changes that the store has lost, as after a start from snapshots. The group's record goes back
 * with the data, so only the position of a member that kept running shows that.
 */
export class RollbackCheck {
  readonly #bucket: string
  readonly #ports: FeedPorts
  readonly #onFound: () => void
  readonly #positions = new Map<string, Unchecked>()
  /** One gap serves all members. If lists go back after that, the group's feed sees it. */
  #state: 'resting' | 'asking' | 'found' | 'ended' = 'resting'
  #hasBegunWithGap = false

  constructor(bucket: string, ports: FeedPorts, onFound: () => void) {
    this.#bucket = bucket
    this.#ports = ports
    this.#onFound = onFound
  }

  /** Whether the group has yet to begin again with a gap. */
  get needsGap(): boolean {
    return this.#state === 'found'
  }

  /** Whether a member has to keep this position, so that the next host can check it if this one fails. */
  suspects(position: string): boolean {
    return this.#positions.get(position)?.isSuspect === true
  }

  /** Checks a position that a member has brought from another run. */
  add(position: string): void {
    if (this.#state === 'ended' || this.#positions.has(position) || this.#positions.size >= positionsMax) return
    const place = this.#ports.placeOf(this.#bucket)
    if (!this.#hasBegunWithGap && isOfOtherCluster(position, place)) {
      // A new member has created the group before the restore could. The call is deferred, since a sync may be admitting members.
      this.#state = 'found'
      return this.#ports.after(0, this.#onFound)
    }
    const decoded = decodePosition(position, place)
    if (isFault(decoded)) return
    this.#positions.set(position, { marks: marksOf(decoded.marks), untilMs: this.#ports.now() + patienceMs, isSuspect: true })
    if (this.#state === 'resting') this.#ask()
  }

  /** The group begins with a gap, which serves all members that come from another cluster. */
  noteGap(): void {
    this.#hasBegunWithGap = true
  }

  end(): void {
    this.#state = 'ended'
    this.#positions.clear()
  }

  /** A round judges only the positions that came before it, since a later one may be ahead of the replies. */
  #ask(): void {
    const ports = this.#ports
    const view = ports.view()
    const n = Math.min(...ports.replicaCountsOf(this.#bucket))
    const owners = view.owners.map((_, partition) =>
      ownersOf(view, partition, n).map(host => threadAddressOf(host.name, dataThreadOf(host, partition)))
    )
    const threads = new Set(owners.flat())
    const round = new Map(this.#positions)
    const lists = new Map<ThreadAddress, ListDescribed | undefined>()
    const request = { kind: 'describe-list', bucket: this.#bucket }
    this.#state = 'asking'
    for (const thread of threads)
      ports.ask<ListDescribed>(changeListerOf(thread), request, roundMs, reply => {
        if (lists.set(thread, reply).size === threads.size && this.#state === 'asking') this.#judge(round, owners, lists)
      })
  }

  /**
   * A write is lost if most owners of its partition have lost it, since those may have been its whole quorum. For a lone change,
   * one list is enough: the marks of the others cannot show the loss.
   */
  #judge(
    round: ReadonlyMap<string, Unchecked>,
    owners: readonly (readonly ThreadAddress[])[],
    lists: ReadonlyMap<ThreadAddress, ListDescribed | undefined>
  ): void {
    const areMost = (threads: ReadonlySet<ThreadAddress>): boolean =>
      owners.some(all => 2 * all.filter(thread => threads.has(thread)).length > all.length)
    const silent = [...lists.keys()].filter(thread => lists.get(thread) === undefined)
    const hasNewPositions = this.#positions.size > round.size
    for (const [position, unchecked] of round) {
      const lost = [...lists].flatMap(([thread, list]) => (list?.head && hasLostMark(list.head, unchecked.marks) ? thread : []))
      const hasLostLone = lost.some(thread => {
        const head = lists.get(thread)!.head!
        return [head.id, ...lostFormersOf(head, unchecked.marks)].some(id => unchecked.marks.hasLoneChangeFrom(id))
      })
      if (hasLostLone || areMost(new Set(lost))) {
        this.#state = 'found'
        return this.#onFound()
      }
      unchecked.isSuspect = lost.length > 0
      if (!areMost(new Set([...lost, ...silent])) || this.#ports.now() >= unchecked.untilMs) this.#positions.delete(position)
    }
    if (this.#positions.size === 0) this.#state = 'resting'
    else
      this.#ports.after(hasNewPositions ? 0 : roundMs, () => {
        if (this.#state === 'asking') this.#ask()
      })
  }
}
