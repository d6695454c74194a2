import { takesPart } from '../../actors/ring/participants.ts'
import { type HostView, isReachable, type RingView } from '../../actors/ring/ring-view.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { diskSizeOf, usedShareOf, writableBytesOf } from '../../model/load/high-water.ts'
import { answered, askHost } from '../host-questions.ts'
import type { RestoredRecord, RestoreOutcome, RestoreRecord } from './restore-outcome.ts'

/** How long a measurement holds, and how long a host may take for it. */
const measureMs = 1_000
/** Share of the smallest room that may be restored before the next measurement. A record is in the log and in the table. */
const shareAtOnce = 1 / 8
const remedy = 'Free up space there, delete keys, or add hosts'
const needingRoom: ReadonlySet<RestoreOutcome> = new Set(['new', 'merged', 'minted', 'replaced'])

type Restore = (records: readonly RestoreRecord[], isDry: boolean) => Promise<readonly RestoredRecord[]>

/**
 * Keeps restores below the high-water marks of the hosts' disks. Restored records go to the owners without a coordinator, which
 * would check that. They also fill a disk faster than its host announces it, so the hosts are asked more often as room runs out.
 */
export class RestoreRoom {
  readonly #core: StoreCore
  #leftBytes = 0
  #untilMs = Number.NEGATIVE_INFINITY
  /** The hosts above their marks, as an error names them. */
  #full: readonly string[] = []
  #measuring: Promise<void> | undefined

  constructor(core: StoreCore) {
    this.#core = core
  }

  /** Restores the records. Above a mark, those that would add something fail, while deletes and known records pass. */
  async restore(view: RingView, records: readonly RestoreRecord[], restore: Restore): Promise<readonly RestoredRecord[]> {
    const bytes = records.reduce((sum, record) => sum + record.key.length + record.bytes.length, 0)
    if (bytes > this.#leftBytes || this.#core.now() >= this.#untilMs)
      await (this.#measuring ??= this.#measure(view).finally(() => (this.#measuring = undefined)))
    this.#leftBytes -= bytes
    if (this.#full.length === 0) return restore(records, false)
    const why = `the high-water mark (storage.highWater) has been reached on the disk of ${this.#full.join(', ')}. ${remedy}`
    const looks = await restore(records, true)
    const passing = records.filter((_, at) => looks[at]!.outcome !== 'failed' && !needingRoom.has(looks[at]!.outcome))
    const outcomes = await restore(passing, false)
    return records.map((record, at): RestoredRecord => {
      if (needingRoom.has(looks[at]!.outcome))
        return { outcome: 'failed', why, mayRetry: false, refusal: { code: 'storage_full' } }
      return outcomes[passing.indexOf(record)] ?? looks[at]!
    })
  }

  async #measure({ hosts }: RingView): Promise<void> {
    const asked = hosts.filter(host => takesPart(host) && isReachable(host))
    const rooms = (await Promise.all(asked.map(host => this.#roomOf(host)))).filter(room => room !== undefined)
    this.#full = rooms.filter(({ bytes }) => bytes <= 0).map(({ name, share }) => `${name} (${Math.floor(share * 100)} % full)`)
    this.#leftBytes = shareAtOnce * Math.min(...rooms.map(({ bytes }) => bytes))
    this.#untilMs = this.#core.now() + measureMs
  }

  /** @returns undefined if the host has not announced its mark. If it does not answer, its last announcement counts */
  async #roomOf({ name, disk: announced }: HostView) {
    if (announced === undefined) return undefined
    const reply = await answered(askHost(this.#core, name, { kind: 'describe-machine' }, 'host-machine', measureMs))
    const facts = reply?.machine.disk
    const disk =
      facts === undefined || facts.bytes === 0 ? announced : { ...diskSizeOf(facts, 0), keptBytes: announced.keptBytes }
    return { name, bytes: facts?.refuses_writes === true ? 0 : writableBytesOf(disk), share: usedShareOf(disk) }
  }
}
