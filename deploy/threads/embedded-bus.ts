import { randomUUID } from 'node:crypto'
import type { MessagePort } from 'node:worker_threads'
import { hostCodec } from '../../actors/wire.ts'
import { type Envelope, hostOf, isToken, type Receiver, type ThreadAddress, threadAddressOf, threadOf } from '../../bus/bus.ts'
import { EncodedBus, type Frame, frameTo } from '../../bus/delivery/encoded-bus.ts'
import { WrappedBus } from '../../bus/wrapped-bus.ts'
import { PortBus } from '../../runtime/threads/port-bus.ts'

/** A guest is a store on the socket of a shared directory. Its address is that of a thread with this prefix. */
const guestPrefix = 'guest-'
const guestMark = `.${guestPrefix}`
/** The thread that has the socket. */
export const guestDoorThread = 'data-0'

export const newGuestName = (): string => guestPrefix + randomUUID().replaceAll('-', '').slice(-16)
export const isGuestName = (name: string): boolean => isToken(name) && name.startsWith(guestPrefix)

type SendToGuest = (guest: ThreadAddress, frame: Frame) => void
type RoutedFrame = Frame & { readonly guest?: ThreadAddress }

/** Takes frames for guests to the socket, by way of its thread. */
class GuestRoutes extends WrappedBus {
  toGuest: SendToGuest | undefined
  receiver: Receiver | undefined

  override listen(receiver: Receiver): void {
    this.receiver = receiver
    super.listen({
      deliver: envelope => {
        const frame = envelope.message as RoutedFrame
        if (frame.guest === undefined) receiver.deliver(envelope)
        else this.toGuest?.(frame.guest, frame)
      },
      delivered: () => receiver.delivered(),
      unreachable: thread => receiver.unreachable(thread)
    })
  }

  override send(envelope: Envelope): boolean {
    if (!envelope.to.address.includes(guestMark)) return super.send(envelope)
    const guest = threadOf(envelope.to.address)
    const frame: RoutedFrame = { guest, ...(envelope.message as Frame) }
    if (this.toGuest !== undefined) return (this.toGuest(guest, frame), true)
    const door = threadAddressOf(hostOf(this.thread), guestDoorThread)
    return door !== this.thread && super.send(frameTo(door, frame))
  }
}

/** A thread's bus in an embedded host: ports, with the members that the host's threads use of a NATS bus. */
export class EmbeddedBus extends EncodedBus {
  /** No user sends on this bus. */
  readonly caller = undefined
  readonly #routes: GuestRoutes

  constructor(thread: ThreadAddress, port: MessagePort) {
    const routes = new GuestRoutes(new PortBus(thread, port))
    super(routes, hostCodec())
    this.#routes = routes
  }

  serveGuests(send: SendToGuest): void {
    this.#routes.toGuest = send
  }

  /** Passes a guest's frame to a thread of the host. @throws {MalformedFrame} */
  fromGuest(thread: ThreadAddress, frame: Frame): void {
    const routes = this.#routes
    if (thread === this.thread) {
      routes.receiver?.deliver(frameTo(thread, frame))
      return routes.receiver?.delivered()
    }
    // A malformed frame would crash the other thread.
    this.open(frame, { deliver() {} })
    routes.send(frameTo(thread, frame))
    routes.flush()
  }

  async ready(): Promise<void> {}

  connections(): readonly never[] {
    return []
  }

  override figures() {
    return { ...super.figures(), heldBytes: 0, directLinks: 0, batchesViaServer: 0 }
  }
}
