import type { Ref } from '../../bus/bus.ts'
import type { VnodeReply } from '../vnode/vnode-protocol.ts'

/** Work that waits for replies and timers. Call it with `yield*`. It runs only within `receive`, so its actor stays synchronous. */
export type Steps<T = void> = Generator<undefined, T, undefined>

/** A request to one host. */
interface HostRequest {
  readonly host: string
  reply: VnodeReply | undefined
}

/**
 * The requests of some steps that need a reply from each host that they ask. Every request has its own correlation id, so a late
 * duplicate is not taken for the reply to another.
 */
export class HostRequests {
  readonly #newReplyTo: () => Ref<VnodeReply>
  readonly #byCorrelation = new Map<number, HostRequest>()

  /** @param newReplyTo returns a reference to the actor, with a correlation id that it has not used yet */
  constructor(newReplyTo: () => Ref<VnodeReply>) {
    this.#newReplyTo = newReplyTo
  }

  /** The names of the hosts that have yet to reply. */
  get missing(): string[] {
    return [...this.#byCorrelation.values()].filter(({ reply }) => reply === undefined).map(({ host }) => host)
  }

  has(correlation: number): boolean {
    return this.#byCorrelation.has(correlation)
  }

  /** The request with this id, unless it has its reply. The caller sets `reply`, and then resumes the steps. */
  awaited(correlation: number): HostRequest | undefined {
    const request = this.#byCorrelation.get(correlation)
    return request?.reply === undefined ? request : undefined
  }

  /**
   * Without any host, this waits until the steps are abandoned, so that they do not take silence for agreement.
   * @returns the replies, in the order of the hosts
   */
  *askEach<H extends { readonly name: string }>(
    hosts: readonly H[],
    send: (host: H, replyTo: Ref<VnodeReply>, at: number) => void
  ): Steps<VnodeReply[]> {
    const requests = hosts.map(({ name }): HostRequest => ({ host: name, reply: undefined }))
    for (const [at, host] of hosts.entries()) {
      const replyTo = this.#newReplyTo()
      this.#byCorrelation.set(replyTo.correlation, requests[at]!)
      send(host, replyTo, at)
    }
    do yield
    while (requests.some(({ reply }) => reply === undefined))
    return requests.map(({ reply }) => reply!)
  }
}
