import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ClusterState } from '../actors/membership/gossip-protocol.ts'
import type { ClusterFile } from '../actors/ring/system-resources.ts'
import { isGone } from '../model/membership.ts'
import { versionWithRange, wireRefusal } from '../model/wire-version.ts'
import { versionedContent } from '../storage/versioned-file.ts'
import { replaceWithReserve } from './disk-reserve.ts'

const formatVersion = 1

/**
 * Why a host must not start with this directory: it has left the cluster or was removed, so its data is outdated. It would bring
 * back values that were deleted since.
 * @returns undefined if it may start
 */
export function departureOf(directory: string, uid: number): string | undefined {
  const state = clusterFileIn(directory)
    .load()
    ?.members.find(member => member.uid === uid)?.state
  if (state === undefined || !isGone(state)) return undefined
  const what = state === 'left' ? 'has left the cluster' : 'was removed from the cluster'
  return `it ${what}. To let it join again, move ${directory} away, or use another directory`
}

/**
 * Why this build must not start with the directory: the members that it last knew use a wire protocol that this build does not
 * support.
 * @returns undefined if it may start
 */
export function unspokenOf(directory: string, uid: number, release: string): string | undefined {
  const members = clusterFileIn(directory).load()?.members ?? []
  const others = members.filter(member => member.uid !== uid && !isGone(member.state))
  const why = wireRefusal(
    versionWithRange(release),
    others.map(member => member.version)
  )
  return why === undefined ? undefined : `this build cannot run it: ${why}`
}

/** Why a host must not start in this datacenter: its data belongs to the ring of another one. Undefined if it may start. */
export function relocationOf(directory: string, uid: number, dc: string): string | undefined {
  const before = clusterFileIn(directory)
    .load()
    ?.members.find(member => member.uid === uid)?.dc
  if (before === undefined || before === dc) return undefined
  return `dc is ${dc}, but its data belongs to the ring of datacenter ${before}. Set dc back to ${before}, or make the host leave and join ${dc} with an empty directory`
}

/**
 * `cluster.json` in the data directory: the last known members, so that a restarted host can find them.
 * It is written when the membership changes, not with each heartbeat.
 * @throws {VersionedFileError} when loading a file that is damaged, or of an unknown version
 */
export function clusterFileIn(directory: string): ClusterFile {
  const path = join(directory, 'cluster.json')
  return {
    load() {
      if (!existsSync(path)) return undefined
      return versionedContent(readFileSync(path, 'utf8'), path, formatVersion)['state'] as ClusterState
    },
    save(state) {
      replaceWithReserve(path, `${JSON.stringify({ version: formatVersion, state }, undefined, 2)}\n`)
    }
  }
}
