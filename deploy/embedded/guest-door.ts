import { once } from 'node:events'
import { renameSync, rmSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { dirname, join } from 'node:path'
import { type ThreadAddress, threadAddressOf } from '../../bus/bus.ts'
import { MalformedFrame } from '../../bus/codec.ts'
import type { Frame } from '../../bus/delivery/encoded-bus.ts'
import { machineMs } from '../../bus/real-time.ts'
import { limits } from '../../model/limits.ts'
import { wireRefusal } from '../../model/wire-version.ts'
import type { AuditTrail } from '../../ops/audit/audit-trail.ts'
import { pause } from '../../runtime/time/clock.ts'
import type { Log } from '../../runtime/log.ts'
import type { Counter, Metrics } from '../../runtime/metrics/metrics.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { type EmbeddedBus, isGuestName } from '../threads/embedded-bus.ts'
import type { DataThreadSettings } from '../threads/thread-settings.ts'
import { backlogBytesMax, type Hello, type Packet, packetBytes, receivePackets, sendPacket } from './packets.ts'
import { continuedOpening, recordGuest, removeSocket, restrictSocket, socketInode, withSocketPath } from './shared-folder.ts'
import { termsOf } from './shared-terms.ts'

/** How long a connection may take to say hello. */
const helloMsMax = 10_000
/** How long guests may take to read their last replies. A guest that writes to a closed socket loses what it has not read. */
const goodbyeMsMax = 1_000
const servingPollMs = 5

export interface GuestDoorParts {
  readonly bus: EmbeddedBus
  readonly log: Log
  readonly metrics: Metrics
  readonly audit: AuditTrail
  /** Whether the thread's coordinator accepts requests. */
  isServing(): boolean
  onGone(guest: ThreadAddress): void
}

interface Guest {
  readonly address: ThreadAddress
  readonly socket: Socket
  readonly isHolder: boolean
  /** The last flush of which a frame was passed on. Frames of later ones have had no effect. */
  flush: number
  hasOverflowed: boolean
}

/**
 * The socket of a shared store. It runs on the data thread, so a request needs no further hop, and waits neither for the holder's
 * program nor for the table writer. That thread only runs while its host has the lock of the directory.
 */
export class GuestDoor {
  readonly #settings: DataThreadSettings
  readonly #parts: GuestDoorParts
  readonly #server = createServer(socket => this.#accept(socket))
  readonly #sockets = new Set<Socket>()
  readonly #guests = new Map<ThreadAddress, Guest>()
  readonly #failures: Counter
  #isTaking = true
  #inode: bigint | undefined

  constructor(settings: DataThreadSettings, parts: GuestDoorParts) {
    this.#settings = settings
    this.#parts = parts
    // Above the limit of guests, so that one too many can be told why it is refused.
    this.#server.maxConnections = 2 * limits.embeddedStoresMax
    this.#server.on('error', error => this.#failed({ error: error.message }, 'the socket of the shared store has failed'))
    parts.metrics.observe('shared_stores', 'Stores that are open on a shared directory', () => this.#guests.size)
    this.#failures = parts.metrics.counter('shared_failures_total', 'Failures in serving the stores of a shared directory')
    parts.bus.serveGuests((guest, frame) => this.#send(guest, frame))
  }

  async open(): Promise<void> {
    const { data } = this.#settings.host
    while (this.#isTaking && !this.#parts.isServing()) await pause(systemClock, servingPollMs)
    if (!this.#isTaking) return
    await withSocketPath(data, async finalPath => {
      // A server that closes unlinks its path. If the directory was deleted and reopened, that is another holder's socket.
      const path = join(dirname(finalPath), 'new')
      rmSync(path, { force: true })
      // Without `exclusive`, a worker of node:cluster asks its primary to listen.
      await once(this.#server.listen({ path, exclusive: true }), 'listening')
      restrictSocket(path)
      renameSync(path, finalPath)
      this.#inode = socketInode(data)
    })
  }

  /** Ignores all further requests, which the guests will send to the next holder. Replies are still sent. Idempotent. */
  stopTaking(): void {
    if (!this.#isTaking) return
    this.#isTaking = false
    const { data } = this.#settings.host
    if (socketInode(data) === this.#inode) removeSocket(data)
    this.#server.close()
  }

  /** Call once the requests that were taken have their replies. */
  async close(): Promise<void> {
    this.stopTaking()
    this.#parts.bus.flush()
    const guests = [...this.#guests.values()]
    for (const { socket, flush } of guests) socket.end(packetBytes({ kind: 'goodbye', flush }))
    const destroyAll = (): void => this.#sockets.forEach(socket => socket.destroy())
    const late = systemClock.after(goodbyeMsMax, destroyAll)
    // The holder's own store cannot read while its process exits.
    const others = guests.filter(({ isHolder }) => !isHolder)
    await Promise.all(others.map(({ socket }) => new Promise(resolve => socket.once('close', resolve))))
    late.cancel()
    destroyAll()
    this.#parts.audit.close()
  }

  #accept(socket: Socket): void {
    let guest: Guest | undefined
    const silent = systemClock.after(helloMsMax, () => guest ?? socket.destroy())
    this.#sockets.add(socket)
    socket.on('error', error => {
      // Other errors only mean that the guest has ended.
      if (error instanceof MalformedFrame) this.#failed({ error: error.message }, 'closed a connection to the shared store')
    })
    socket.once('close', () => {
      silent.cancel()
      this.#sockets.delete(socket)
      if (guest === undefined || this.#guests.get(guest.address) !== guest) return
      this.#guests.delete(guest.address)
      if (this.#isTaking) this.#parts.onGone(guest.address)
    })
    receivePackets(socket, packet => {
      if (guest !== undefined) return this.#receive(guest, packet)
      if (packet.kind !== 'hello' || !isGuestName(packet.guest))
        throw new MalformedFrame('the first packet is not a valid handshake', 0)
      if (this.#isTaking) guest = this.#greet(socket, packet)
    })
  }

  #greet(socket: Socket, hello: Hello): Guest | undefined {
    const { host, pid, version } = this.#settings
    const isFull = this.#guests.size >= limits.embeddedStoresMax
    const why = isFull
      ? `${this.#guests.size} stores are already open, which is the maximum: close one of them first`
      : wireRefusal(hello.version, [version])
    if (why !== undefined) {
      this.#failed({ why }, 'refused a connection to the shared store')
      socket.end(packetBytes({ kind: 'refusal', why }))
      return undefined
    }
    const address = threadAddressOf(host.name, hello.guest)
    const guest = { address, socket, isHolder: hello.isHolder, flush: 0, hasOverflowed: false }
    this.#guests.get(address)?.socket.destroy()
    this.#guests.set(address, guest)
    const opening = this.#record(hello)
    sendPacket(socket, { kind: 'welcome', host: host.name, pid, terms: termsOf(host), opening, sentMs: machineMs() })
    return guest
  }

  /** @returns the opening that the guest's locks may name, now that later holders will know of the guest */
  #record({ guest, process }: Hello): string | undefined {
    const { host, store } = this.#settings
    if (process === undefined || store.opening === undefined) return undefined
    try {
      continuedOpening(host.data)
      recordGuest(host.data, guest, { process, opening: store.opening })
      return store.opening
    } catch (error) {
      this.#failed(
        { error: String(error) },
        'a program that shares the store could not be registered on disk, so its locks may take longer to expire'
      )
      return undefined
    }
  }

  #receive(guest: Guest, packet: Packet): void {
    if (packet.kind === 'note') return this.#parts.audit.act({ ...packet.act, door: 'program', address: null, identity: 'none' })
    if (packet.kind !== 'frame')
      throw new MalformedFrame(`a program that shares the store sent an unexpected ${packet.kind} packet`, 0)
    if (!this.#isTaking) return
    guest.flush = Math.max(guest.flush, packet.flush)
    this.#parts.bus.fromGuest(packet.thread, { kind: 'frame', sender: guest.address, bytes: packet.bytes, sentMs: packet.sentMs })
  }

  #send(address: ThreadAddress, { sender, bytes }: Frame): void {
    const guest = this.#guests.get(address)
    if (guest === undefined || sendPacket(guest.socket, { kind: 'frame', flush: 0, thread: sender, bytes })) return
    if (guest.hasOverflowed || !guest.socket.writable) return
    guest.hasOverflowed = true
    this.#failed(
      { guest: address, limit: backlogBytesMax },
      'a program that shares the store is not reading its messages, so they are being dropped'
    )
  }

  #failed(fields: Parameters<Log['warn']>[0], text: string): void {
    this.#failures.add()
    this.#parts.log.warn(fields, text)
  }
}
