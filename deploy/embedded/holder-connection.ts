import { createConnection, type Socket } from 'node:net'
import { machineMs } from '../../bus/real-time.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { HostStartError } from '../host-start-error.ts'
import { type FramePacket, type Hello, type Packet, receivePackets, sendPacket, type Welcome } from './packets.ts'
import { withSocketPath } from './shared-folder.ts'

/** How long a holder may take to answer a hello. */
const welcomeMsMax = 5_000
/** Errors that only mean that no holder accepts connections at the moment. */
const absenceCodes: readonly unknown[] = ['ENOENT', 'ECONNREFUSED', 'ECONNRESET', 'EPIPE', 'EAGAIN']

/** One connection of a guest to one holder. */
export class HolderConnection {
  readonly welcome: Welcome
  /** Whether the holder reads the times of frames, and has the same `machineMs`. */
  readonly sharesClock: boolean
  /** Resolves when no further reply will arrive, with the last flush that may have had an effect. */
  readonly ended: Promise<number>
  onFrame: ((frame: FramePacket) => void) | undefined
  readonly #socket: Socket
  #flush = 0

  private constructor(socket: Socket, welcome: Welcome, helloMs: number) {
    this.sharesClock = welcome.sentMs !== undefined && helloMs <= welcome.sentMs && welcome.sentMs <= machineMs()
    this.#socket = socket
    this.welcome = welcome
    this.ended = new Promise(resolve => socket.once('close', () => resolve(this.#flush)))
  }

  /** @returns undefined if no holder answers @throws {HostStartError} the holder refuses, or its socket cannot be used */
  static open(data: string, hello: Hello): Promise<HolderConnection | undefined> {
    const greet = (path: string) =>
      new Promise<HolderConnection | undefined>((resolve, reject) => {
        let connection: HolderConnection | undefined
        const helloMs = machineMs()
        const socket = createConnection(path)
        const silent = systemClock.after(welcomeMsMax, () => socket.destroy())
        socket.on('error', (cause: NodeJS.ErrnoException) => {
          if (absenceCodes.includes(cause.code)) return
          reject(new HostStartError('failed', `cannot connect to the shared store in ${data}: ${cause.message}`, { cause }))
        })
        socket.once('close', () => (silent.cancel(), resolve(undefined)))
        receivePackets(socket, packet => {
          if (connection !== undefined) return connection.#receive(packet)
          silent.cancel()
          if (packet.kind === 'welcome') resolve((connection = new HolderConnection(socket, packet, helloMs)))
          else
            socket.destroy(
              new Error(
                packet.kind === 'refusal'
                  ? packet.why
                  : `the process that holds the store sent an unexpected ${packet.kind} packet`
              )
            )
        })
        sendPacket(socket, hello)
      })
    return withSocketPath(data, greet)
  }

  /** @returns false if the packet will certainly not arrive */
  send(packet: Packet): boolean {
    const isSent = sendPacket(this.#socket, packet)
    if (isSent && packet.kind === 'frame') this.#flush = Math.max(this.#flush, packet.flush)
    return isSent
  }

  /** Lets the process end while the connection is open. */
  unref(): void {
    this.#socket.unref()
  }

  close(): void {
    this.#socket.destroy()
  }

  #receive(packet: Packet): void {
    if (packet.kind === 'frame') return this.onFrame?.(packet)
    if (packet.kind === 'goodbye') this.#flush = packet.flush
    this.close()
  }
}
