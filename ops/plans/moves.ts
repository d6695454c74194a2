import type { TransferStatus } from '../../actors/moves/transfer-protocol.ts'
import { isOnRing } from '../../actors/ring/participants.ts'
import { type HostView, isReachable, type RingView } from '../../actors/ring/ring-view.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { addressOf, refTo, threadAddressOf } from '../../bus/bus.ts'
import { arrivalOf, hasCopied } from '../../model/moves/ring-change.ts'
import { answered } from '../host-questions.ts'

/** A replica of a partition that a host gains. */
export interface MoveShown {
  readonly partition: number
  readonly host: string
  /** Whether the host has copied it. The host owns it once all moves are copied and compared. */
  readonly copied: boolean
}

/** The current change of the ring, with or without a plan. */
export interface MovesShown {
  readonly moves: readonly MoveShown[]
  /** Bytes fetched so far. */
  readonly bytes: number
  /** The hosts that are down, and without which the change cannot end; absent if none. Hosts of 0.9.0 and earlier leave it out. */
  readonly blocked_by?: readonly string[]
}

export type HostTransfer = TransferStatus & { readonly host: string }

/** The progress of those hosts that answer. */
export async function transfersOf(core: StoreCore, hosts: readonly HostView[], timeoutMs: number): Promise<HostTransfer[]> {
  const transfers = await Promise.all(
    hosts.filter(isReachable).map(async ({ name }) => {
      const to = refTo(addressOf(threadAddressOf(name, 'system'), 'transfer-agent'))
      const status = await answered(core.ask<TransferStatus>(to, { kind: 'describe-transfer' }, timeoutMs))
      return status === undefined ? [] : [{ host: name, ...status }]
    })
  )
  return transfers.flat()
}

/** @param transfers may include those of an earlier change */
export function movesShown(view: RingView, transfers: readonly HostTransfer[]): MovesShown {
  const arrival = arrivalOf(view.epoch, view.moving)
  const current = transfers.filter(each => each.arrival === arrival)
  const copied = new Map(current.map(each => [each.host, new Set(each.copied)]))
  const moves = view.future.flatMap((owners, partition) =>
    owners
      .flatMap(index => (view.owners[partition]?.includes(index) === true ? [] : (view.hosts[index] ?? [])))
      .map(({ name, arrived }) => ({
        partition,
        host: name,
        copied: hasCopied({ arrived }, arrival) || copied.get(name)?.has(partition) === true
      }))
  )
  const isNeeded = (host: HostView): boolean =>
    !host.isReplaced && !host.isRemoving && (isOnRing(host) || moves.some(move => move.host === host.name))
  const down = moves.length === 0 ? [] : view.hosts.filter(host => host.state === 'down' && isNeeded(host))
  return {
    moves,
    bytes: current.reduce((sum, { bytes }) => sum + bytes, 0),
    ...(down.length > 0 && { blocked_by: down.map(({ name }) => name) })
  }
}
