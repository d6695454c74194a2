import { reportExpiryMs } from '../../actors/coordinator/admission/full-hosts.ts'
import { keptFreeBytes } from '../../model/load/high-water.ts'
import { allowsSame, ampleRoom, type HostRoom, RoomGauge, type RoomSample } from '../../model/load/room-gauge.ts'
import { type Cancellable, type Clock, untilNextMs } from '../../runtime/time/clock.ts'
import { errorOf, errorText } from '../../runtime/supervision/crash.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import { watchReserve } from '../../storage/directory/reserve.ts'
import { partPathsIn } from '../../storage/table/table.ts'
import type { HostTable } from './host-table.ts'
import { watchSetAside } from './set-aside.ts'
import type { HostThreads } from '../host-threads.ts'
import { logOf } from '../../ops/log/log-parts.ts'
import { diskUseAt } from '../../storage/directory/disk-space.ts'

/** How often the disk is measured. Clients can write a few hundred MB between two measurements. */
const intervalMs = 1_000
/** A disk with less than `freeBytes` left could pass all of its limits in that time, and is measured more often. */
const tight = Object.freeze({ freeBytes: 2 ** 30, intervalMs: 100 })

export interface DiskWatchOptions {
  /** Setting `storage.highWater`. */
  readonly highWater: number
  readonly clock: Clock
  readonly log: Log
  readonly metrics: Metrics
  /** @returns a result whose `bytes` is 0 if the disk cannot be read */
  measure(): RoomSample
  /** Tells the data threads. @throws {Error} a thread did not answer */
  tell(room: Readonly<HostRoom>): Promise<unknown>
}

/** Makes the data threads refuse clients' writes while the disk is above its high-water mark. */
export class DiskWatch {
  readonly #options: DiskWatchOptions
  readonly #gauge: RoomGauge
  #room = ampleRoom
  /** What all data threads have confirmed; undefined if only some may have heard the latest. */
  #reported: Readonly<HostRoom> | undefined = ampleRoom
  /** When the disk was last found above its mark. */
  #overMs = Number.NEGATIVE_INFINITY
  #timer: Cancellable | undefined
  #isClosed = false

  constructor(options: DiskWatchOptions) {
    this.#options = options
    this.#gauge = new RoomGauge(options.highWater)
    const help = 'Whether clients’ writes are refused because the disk is above its high-water mark: 1 or 0'
    options.metrics.observe('disk_above_high_water', help, () => Number(this.isOver))
    const blocksHelp = 'Whether new values for this host’s keys are refused everywhere, because its data fills its disk: 1 or 0'
    options.metrics.observe('disk_blocks_puts', blocksHelp, () => Number(this.blocksPuts))
  }

  get isOver(): boolean {
    return this.#room.fullShare > 0
  }

  /** See `HostRoom`. */
  get blocksPuts(): boolean {
    return this.#room.blocksPuts
  }

  /** Whether writes may still be refused: other hosts assume that there is room only once the last report has expired. */
  get wasOverLately(): boolean {
    return this.isOver || this.#options.clock.now() - this.#overMs < intervalMs + reportExpiryMs
  }

  /** Measures now, then at fixed intervals. */
  async start(): Promise<void> {
    await this.#check()
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  async #check(): Promise<void> {
    const { clock, measure } = this.#options
    const sample = measure()
    if (sample.bytes > 0) {
      this.#take(sample)
      if (this.#reported === undefined || !allowsSame(this.#room, this.#reported)) await this.#report()
    }
    const periodMs = sample.bytes > 0 && sample.freeBytes < tight.freeBytes ? tight.intervalMs : intervalMs
    if (!this.#isClosed) this.#timer = clock.after(untilNextMs(clock.now(), periodMs), () => void this.#check())
  }

  #take(sample: RoomSample): void {
    const { clock, log, metrics, highWater } = this.#options
    const before = this.#room
    this.#room = this.#gauge.measure(sample)
    const kept = Math.ceil(keptFreeBytes(highWater, sample.bytes))
    metrics.gauge('disk_room_bytes', 'Bytes left below the high-water mark; negative above it').set(sample.freeBytes - kept)
    if (this.isOver) this.#overMs = clock.now()
    if (allowsSame(before, this.#room)) return
    const figures = { bytes: sample.bytes, free: sample.freeBytes, kept }
    if (!this.isOver) log.info(figures, 'the disk has enough free space again, and clients can write')
    else if (before.fullShare === 0)
      log.error(figures, 'the disk is above its high-water mark, so new values may be refused: run carillon doctor')
    if (this.blocksPuts && !before.blocksPuts)
      log.error(figures, 'this host’s data fills its disk, so all hosts refuse new values for its keys: run carillon doctor')
    if (this.#room.declinesValues && !before.declinesValues)
      log.error(
        figures,
        'the disk is so full that only deletes are stored, so this host is falling behind the other owners: free some space'
      )
  }

  async #report(): Promise<void> {
    const { log, tell } = this.#options
    try {
      await tell(this.#room)
      this.#reported = this.#room
    } catch (error) {
      if (this.#reported !== undefined)
        log.warn({ error: errorText(errorOf(error)) }, 'a data thread could not be notified of the disk’s free space: retrying')
      this.#reported = undefined
    }
  }
}

/** Watches the disk of a host whose threads are running. */
export async function watchDisk(
  { data, storageHighWater }: HostSettings,
  table: HostTable,
  threads: HostThreads,
  log: Log,
  metrics: Metrics
): Promise<DiskWatch> {
  const giveWay = watchSetAside(data, logOf(log, 'storage'))
  const keepReserve = watchReserve(data, () => partPathsIn(data).length)
  let upkeepMs = 0
  const watch = new DiskWatch({
    highWater: storageHighWater,
    clock: systemClock,
    log: logOf(log, 'storage'),
    metrics,
    measure: () => {
      const isUpkeepDue = systemClock.now() >= upkeepMs
      if (isUpkeepDue) {
        upkeepMs = systemClock.now() + intervalMs - tight.intervalMs
        keepReserve()
      }
      const { bytes, used } = diskUseAt(data)
      const freeBytes = bytes - used + table.space.reclaimableBytes
      if (isUpkeepDue && bytes > 0) void giveWay(freeBytes - keptFreeBytes(storageHighWater, bytes))
      return { bytes, freeBytes, otherBytes: Math.max(0, used - table.space.bytes().data_bytes) }
    },
    tell: room => threads.tellRoom(room)
  })
  await watch.start()
  return watch
}
