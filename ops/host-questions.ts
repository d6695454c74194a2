import type { HostMessage, HostReply } from '../actors/membership/host-protocol.ts'
import type { ReachReply } from '../actors/membership/reach-protocol.ts'
import { addressOf, refTo, threadAddressOf } from '../bus/bus.ts'
import { fault } from '../model/fault.ts'
import { errorOf, StoreError } from '../api/requests/errors.ts'
import type { StoreCore, WithoutReplyTo } from '../api/requests/store-core.ts'

type Reply = HostReply | ReachReply

/**
 * Asks the actor that answers for a whole host.
 * @param kind the kind of reply to expect
 * @throws {StoreError} the host refuses, or does not answer in time
 */
export async function askHost<K extends Reply['kind']>(
  core: StoreCore,
  host: string,
  question: WithoutReplyTo<HostMessage>,
  kind: K,
  timeoutMs: number
): Promise<Extract<Reply, { kind: K }>> {
  const to = refTo(addressOf(threadAddressOf(host, 'main'), 'host'))
  const reply = await core.ask<Reply>(to, question, timeoutMs)
  if (reply.kind !== kind)
    throw errorOf(fault('internal', `a host answered with ${JSON.stringify(reply.kind)}, which is not a valid reply`))
  return reply as Extract<Reply, { kind: K }>
}

/** @returns undefined if there is no valid answer in time */
export async function answered<R>(asked: Promise<R>): Promise<R | undefined> {
  try {
    return await asked
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return undefined
  }
}
