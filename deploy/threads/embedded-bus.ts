import type { MessagePort } from 'node:worker_threads'
import { wireCodecs } from '../../actors/wire.ts'
import type { ThreadAddress } from '../../bus/bus.ts'
import { codecRegistry } from '../../bus/codec.ts'
import { EncodedBus } from '../../bus/encoded-bus.ts'
import { PortBus } from '../../runtime/port-bus.ts'

/** A thread's bus in an embedded host: ports, with the members that the host's threads use of a NATS bus. */
export class EmbeddedBus extends EncodedBus {
  /** No user sends on this bus. */
  readonly caller = undefined

  constructor(thread: ThreadAddress, port: MessagePort) {
    super(new PortBus(thread, port), codecRegistry(wireCodecs))
  }

  async ready(): Promise<void> {}

  connections(): readonly never[] {
    return []
  }

  override figures() {
    return { ...super.figures(), heldBytes: 0, directLinks: 0 }
  }
}
