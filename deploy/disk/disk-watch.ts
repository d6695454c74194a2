import { reportExpiryMs } from '../../actors/coordinator/admission/full-hosts.ts'
import { type DataRoom, HighWater, keptFreeBytes } from '../../model/load/high-water.ts'
import { type Cancellable, type Clock, untilNextMs } from '../../runtime/time/clock.ts'
import { errorOf, errorText } from '../../runtime/supervision/crash.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import { watchReserve } from './disk-reserve.ts'
import type { HostTable } from './host-table.ts'
import { watchSetAside } from './set-aside.ts'
import type { HostThreads } from '../host-threads.ts'
import { logOf } from '../../ops/log/log-parts.ts'
import { diskOf } from '../scale/load-sample.ts'

/** How often the disk is measured. Clients can write a few hundred MB between two measurements. */
const intervalMs = 1_000

export interface DiskWatchOptions {
  /** Setting `storage.highWater`. */
  readonly highWater: number
  readonly clock: Clock
  readonly log: Log
  readonly metrics: Metrics
  /** @returns a result whose `bytes` is 0 if the disk cannot be read */
  measure(): DataRoom
  /** Tells the data threads. @param fullShare see `HostRoom` @throws {Error} a thread did not answer */
  tell(fullShare: number): Promise<unknown>
}

/** Makes the data threads refuse clients' writes while the disk is above its high-water mark. */
export class DiskWatch {
  readonly #options: DiskWatchOptions
  readonly #highWater: HighWater
  #reportedShare = 0
  /** When the disk was last found above its mark. */
  #overMs = Number.NEGATIVE_INFINITY
  #timer: Cancellable | undefined
  #isClosed = false

  constructor(options: DiskWatchOptions) {
    this.#options = options
    this.#highWater = new HighWater(options.highWater)
    const help = 'Whether clients’ writes are refused because the disk is above its high-water mark: 1 or 0'
    options.metrics.observe('disk_above_high_water', help, () => Number(this.isOver))
  }

  get isOver(): boolean {
    return this.#highWater.isOver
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
    const { clock, log, measure, tell, highWater } = this.#options
    const room = measure()
    if (room.bytes > 0) {
      const wasOver = this.isOver
      const isOver = this.#highWater.measure(room)
      if (isOver) this.#overMs = clock.now()
      if (isOver !== wasOver) {
        const figures = { bytes: room.bytes, free: room.freeBytes, kept: Math.ceil(keptFreeBytes(highWater, room.bytes)) }
        if (isOver)
          log.error(
            figures,
            'the disk is above its high-water mark, so clients may only read and delete: free space or add hosts'
          )
        else log.info(figures, 'the disk has room again, and clients may write')
      }
      const fullShare = isOver ? 1 - room.freeBytes / room.bytes : 0
      // Notify the threads only when the mark is crossed: the share quoted in errors to clients need not be current.
      if ((fullShare === 0) !== (this.#reportedShare === 0)) {
        try {
          await tell(fullShare)
          this.#reportedShare = fullShare
        } catch (error) {
          log.warn({ error: errorText(errorOf(error)) }, 'a data thread did not hear of the high-water mark: trying again')
        }
      }
    }
    if (!this.#isClosed) this.#timer = clock.after(untilNextMs(clock.now(), intervalMs), () => void this.#check())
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
  const keepReserve = watchReserve(data)
  const watch = new DiskWatch({
    highWater: storageHighWater,
    clock: systemClock,
    log: logOf(log, 'storage'),
    metrics,
    measure: () => {
      keepReserve()
      const { bytes, used } = diskOf(data)
      const freeBytes = bytes - used + table.space.reclaimableBytes
      if (bytes > 0) void giveWay(freeBytes - keptFreeBytes(storageHighWater, bytes))
      return { bytes, freeBytes }
    },
    tell: fullShare => threads.tellRoom(fullShare)
  })
  await watch.start()
  return watch
}
