import { reportExpiryMs } from '../../actors/coordinator/admission/full-hosts.ts'
import type { HostMessage, HostReply } from '../../actors/membership/host-protocol.ts'
import { keptFreeBytes } from '../../model/load/high-water.ts'
import { ampleRoom, type HostRoom, RoomGauge } from '../../model/load/room-gauge.ts'
import { type DataBytes, type DiskFacts, lacksRoom, type MachineFacts } from '../../model/machine-facts.ts'
import type { Behaviour, Context, SupervisorSpec } from '../../runtime/actor.ts'
import type { Clock } from '../../runtime/time/clock.ts'
import type { VirtualDisk } from '../../storage/simulated/virtual-disk.ts'

/** As on a real host. */
const intervalMs = 1_000
/**
 * A large real disk takes about this share of the space above its mark between two measurements. A simulated one is so small that
 * it fills within milliseconds, so it is also measured whenever it has grown by that much.
 */
const unmeasuredShareMax = 0.1

/** Watches a simulated disk, and tells the data threads whether it is above its mark, as `DiskWatch` does. */
export class SizedDisk {
  readonly #highWater: number
  readonly #disk: VirtualDisk
  readonly #room: HostRoom
  readonly #gauge: RoomGauge
  readonly #clock: Clock
  #measureAtBytes = 0
  #refusedUntilMs = 0

  /** Measures now, and then for as long as the clock's thread runs. */
  constructor(disk: VirtualDisk, room: HostRoom, highWater: number, clock: Clock) {
    this.#highWater = highWater
    this.#disk = disk
    this.#room = room
    this.#clock = clock
    this.#gauge = new RoomGauge(highWater)
    Object.assign(room, ampleRoom)
    disk.onWritten = () => {
      if (disk.dataBytes >= this.#measureAtBytes) this.#measure()
    }
    const tick = (): void => {
      this.#measure()
      clock.after(intervalMs, tick)
    }
    tick()
  }

  #measure(): void {
    const { bytes, freeBytes, dataBytes, otherBytes } = this.#disk
    if (!Number.isFinite(bytes)) return
    this.#measureAtBytes = dataBytes + unmeasuredShareMax * keptFreeBytes(this.#highWater, bytes)
    if (this.#room.fullShare > 0) this.#refusedUntilMs = this.#clock.now() + reportExpiryMs
    Object.assign(this.#room, this.#gauge.measure({ bytes, freeBytes, otherBytes }))
  }

  /** See `DiskWatch.mayRefuse`. */
  get lacksRoom(): boolean {
    return lacksRoom(this.facts) || this.#clock.now() < this.#refusedUntilMs
  }

  get blocksPuts(): boolean {
    return this.#room.blocksPuts
  }

  get data(): DataBytes {
    return { data_bytes: this.#disk.dataBytes, data_free_bytes: 0 }
  }

  /** A disk without a size is reported like one that cannot be measured. */
  get facts(): DiskFacts {
    const { bytes, freeBytes, setAsideBytes } = this.#disk
    if (!Number.isFinite(bytes)) return { bytes: 0, used_bytes: 0, full_in_seconds: null, ...this.data }
    const refusal = this.#room.fullShare > 0 && ({ refuses_writes: true } as const)
    const setAside = setAsideBytes > 0 && { set_aside_bytes: setAsideBytes }
    return { bytes, used_bytes: bytes - freeBytes, full_in_seconds: null, ...this.data, ...refusal, ...setAside }
  }
}

const otherFacts: Omit<MachineFacts, 'disk'> = Object.freeze({
  memory: { bytes: 2 ** 33, available_bytes: null, swapped_bytes: null },
  open_files: { limit: null, used: null },
  address_space_left_bytes: null,
  certificate_expires_ms: null,
  kernel: { waiting_connections_max: null, commit_left_bytes: null }
})

/** Answers the questions about a host that involve its disk. A simulated host has no probes, so it always calls itself ready. */
const inspector: Behaviour<undefined, HostMessage, undefined, SizedDisk> = {
  kind: 'host-inspector',
  start: () => undefined,
  receive(_, message, context) {
    if (message.kind === 'describe-host') context.send(message.replyTo, descriptionOf(context))
    if (message.kind === 'describe-machine')
      context.send(message.replyTo, { kind: 'host-machine', machine: { disk: context.resources.facts, ...otherFacts } })
  }
}

function descriptionOf({ host, thread, incarnation, resources }: Context<HostMessage, SizedDisk>): HostReply {
  const mailbox = { length: 0, limit: 0, handled: 0, refused: 0 }
  const leaf = { kind: 'host', state: 'running', restarts: 0, mailbox, last_crash: null, children: [] } as const
  const readiness = { ready: true, serves: true, missing: [] }
  const tree = { name: host, thread, incarnation, ...leaf }
  const { data, lacksRoom, blocksPuts } = resources
  return { kind: 'host-description', host, tree, readiness, data, lacksRoom, blocksPuts }
}

/** The actors of the main thread of a host that watches its disk. */
export const inspectorTree: SupervisorSpec = {
  type: 'supervisor',
  name: 'main',
  strategy: 'one-for-one',
  intensity: 5,
  periodMs: 30_000,
  children: [{ type: 'actor', name: 'host', behaviour: inspector }]
}
