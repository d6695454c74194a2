import { listerOn, listPauseMs, type ResetLists, type ResetStepTaken } from '../../actors/feed/list-protocol.ts'
import { isLost } from '../../actors/ring/gained-partitions.ts'
import { dataThreadOf, hostsOfAll, type HostView, isReachable } from '../../actors/ring/ring-view.ts'
import { errorOf, type StoreError } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { threadAddressOf } from '../../bus/bus.ts'
import { fault } from '../../model/fault.ts'
import { wireOfAll, wireOfFeedResets } from '../../model/wire-version.ts'

const stepMsMax = listPauseMs / 2

/**
 * Ends the lists of changes on all hosts of all datacenters, so that no position has a place in any.
 * @returns those hosts
 * @throws {StoreError} unless each of their data threads has stored that
 */
export async function resetLists(core: StoreCore): Promise<readonly HostView[]> {
  const hosts = hostsOf(core)
  if (hosts.length === 0) throw notBegun('this host does not know the ring yet: try again')
  const away = hosts.find(host => !isReachable(host))
  if (away !== undefined) throw notBegun(`${away.name} cannot be reached: start or remove it, and try again`)
  const old = hosts.find(host => wireOfAll([host]) < wireOfFeedResets)
  if (old !== undefined) throw notBegun(`${old.name} runs a release before 0.6.0: upgrade it first`)

  const id = `${core.host} ${core.now()}`
  const threads = hosts.flatMap(host =>
    Array.from({ length: host.threads }, (_, index) => threadAddressOf(host.name, dataThreadOf(host, index)))
  )
  const failureOf = async (step: ResetLists['step']): Promise<string | undefined> => {
    const order = { kind: 'reset-lists', step, id }
    const failures = threads.map(async thread => {
      const { failure } = await core
        .ask<ResetStepTaken>(listerOn(thread), order, stepMsMax)
        .catch((error: unknown) => ({ failure: (error as StoreError).message }))
      return typeof failure === 'string' ? `${thread} did not confirm (${failure})` : undefined
    })
    return (await Promise.all(failures)).find(each => each !== undefined)
  }
  const unpaused = await failureOf('pause')
  if (unpaused !== undefined) {
    await failureOf('cancel')
    throw notBegun(`${unpaused}: try again`)
  }
  const unreplaced = await failureOf('replace')
  if (unreplaced !== undefined) throw incomplete(unreplaced)
  const missed = hostsOf(core).find(host => !hosts.some(each => each.uid === host.uid && each.threads === host.threads))
  if (missed !== undefined) throw incomplete(`${missed.name} started during the reset`)
  return hosts
}

/** Feeds do not rely on the list of a host that is being removed or replaced. */
function hostsOf({ view }: StoreCore): HostView[] {
  return view === undefined ? [] : hostsOfAll(view).filter(host => !isLost(host))
}

function notBegun(why: string): StoreError {
  return errorOf(fault('unavailable', `no feed was reset, because ${why}`))
}

function incomplete(why: string): StoreError {
  return errorOf(
    fault('unavailable', `some feeds may not have been reset, because ${why}: reset them again`, { outcome: 'indeterminate' })
  )
}
