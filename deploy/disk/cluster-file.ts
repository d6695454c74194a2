import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { ClusterState } from '../../actors/membership/gossip-protocol.ts'
import type { RunPort } from '../../actors/ring/system-resources.ts'
import { type HostRun, type RunHistory, withRun, withTick } from '../../model/membership/host-run.ts'
import { isGone, type Member } from '../../model/membership/membership.ts'
import { versionWithRange, wireRefusal } from '../../model/wire-version.ts'
import { replaceFile, replaceFileLater } from '../../storage/directory/durable-file.ts'
import { identityIn, type IdentityTerms, otherHostOf } from '../../storage/directory/host-identity.ts'
import { hasTableFlag } from '../../storage/directory/table-flags.ts'
import { stateFile } from '../../storage/directory/state-files.ts'
import { versionedContent } from '../../storage/directory/versioned-file.ts'
import { hasParts } from '../../storage/table/table.ts'
import { type Configuration, nameFile } from '../configuration/configuration.ts'
import { isLoopback } from '../configuration/configuration-security.ts'
import { replaceWithReserve } from '../../storage/directory/reserve.ts'

const formatVersion = 1
/**
 * The version of `cluster.json` while the table may have packed records, which releases up to 0.4.0 would take for damage. They
 * read this file before they open the table, and ask for the release that wrote it. The content is the same.
 */
const packedVersion = 2
/** Its version in a cluster with teams, packed or not. Releases up to 0.5.0 would compute another ring under the same epoch. */
const teamsVersion = 3
/** Its version while the table has parts, whatever else holds. Releases up to 0.6.0 would take the root for an empty table. */
const dividedVersion = 4

function versionFor({ cluster }: ClusterState, directory: string): number {
  if (hasParts(directory)) return dividedVersion
  if (cluster.placement === 'teams') return teamsVersion
  return hasTableFlag(directory, 'packed') ? packedVersion : formatVersion
}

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
  return `it ${what}. To rejoin as a new host, move ${directory} elsewhere, or use another directory`
}

/** As `departureOf`, for a host that has just ended, and only if an operator removed it. After healing, it may start again. */
export function removalOf(directory: string): string | undefined {
  const uid = identityIn(directory)?.uid
  const row = clusterFileIn(directory)
    .load()
    ?.members.find(member => member.uid === uid)
  return row?.state === 'removed' && row.isHealed !== true ? departureOf(directory, row.uid) : undefined
}

/**
 * Why this build must not start with the directory: the members that it last knew use a wire protocol that this build does not
 * support.
 * @returns undefined if it may start
 */
export function unspokenOf(directory: string, uid: number, release: string): string | undefined {
  const members = clusterFileIn(directory).load()?.members ?? []
  const version = versionWithRange(release)
  // The last host of an old release has kept the others at its wire version.
  if (members.some(member => member.uid === uid && !isGone(member.state) && member.version === version)) return undefined
  const others = members.filter(member => member.uid !== uid && !isGone(member.state))
  const why = wireRefusal(
    version,
    others.map(member => member.version)
  )
  return why === undefined ? undefined : `this version of Carillon cannot run in the cluster: ${why}`
}

/** Why a host must not start in this datacenter: its data belongs to the ring of another one. Undefined if it may start. */
export function relocationOf(directory: string, uid: number, dc: string): string | undefined {
  const before = clusterFileIn(directory)
    .load()
    ?.members.find(member => member.uid === uid)?.dc
  if (before === undefined || before === dc) return undefined
  return `dc is ${dc}, but this host's data belongs to the ring of datacenter ${before}. Set dc back to ${before}, or have the host leave the cluster and then join ${dc} with an empty directory`
}

/**
 * Why a host must not start empty: its name and directory follow the machine's hostname, and the data of another name lies beside
 * that directory. The machine has probably been renamed.
 * @returns undefined if it may start
 */
export function renamingOf({ settings: { name, data, cluster }, sources }: Configuration): string | undefined {
  if (sources.name !== 'default' || sources.data !== 'default' || existsSync(stateFile(data, 'identity'))) return undefined
  const parent = dirname(data)
  const [other] = hostsIn(parent, cluster)
  if (other === undefined) return undefined
  return `${data} is new, but ${join(parent, other)} holds the data of host ${other}, and the default name comes from the machine's hostname. To continue with that data, add --name ${other}. To start a second, empty host, add --name ${name}`
}

/** Names of the cluster's hosts whose default directories are in `parent`. What cannot be read is left out. */
function hostsIn(parent: string, cluster: string): string[] {
  const orNone = <T>(read: () => T): T | undefined => {
    try {
      return read()
    } catch {
      return undefined
    }
  }
  return (orNone(() => readdirSync(parent)) ?? []).filter(name => {
    const found = orNone(() => identityIn(join(parent, name)))
    return found?.name === name && found.cluster === cluster
  })
}

/**
 * Whether the next run may continue the epochs of this one. A lone host asks no other before it does. If hosts on other machines
 * can join it, a snapshot of its disk may later come back into a cluster that knows more of those epochs.
 */
export function mayResumeEpochs({
  data,
  bind,
  busServers
}: Pick<Configuration['settings'], 'data' | 'bind' | 'busServers'>): boolean {
  return (isLoopback(bind) && busServers.length === 0) || !isAloneIn(data)
}

/** See `IdentityTerms.peers`. Only a store inside a program can be sure that no member will connect to it. */
export function peersOf(directory: string, isInProgram: boolean): NonNullable<IdentityTerms['peers']> {
  if (!isAloneIn(directory)) return 'members'
  return isInProgram ? 'none' : 'unknown'
}

/**
 * Prepares a directory for an embedded host, and leaves the host's name in it.
 * @throws {Error} it belongs to another host, or to a cluster of several, whose other hosts an embedded one cannot reach
 */
export function claimForProgram({ data, name, cluster }: Configuration['settings']): void {
  const members = (clusterFileIn(data).load()?.members ?? []).filter(member => !isGone(member.state))
  if (members.length > 1)
    throw new Error(
      `${data} belongs to a cluster of ${members.length} hosts, so it cannot be opened as an embedded store: start the host with carillon host --data, and call connect() in your program`
    )
  const found = identityIn(data)
  const refusal = found && otherHostOf(data, found, { name, cluster })
  if (refusal !== undefined) throw new Error(refusal)
  if (found === undefined || !existsSync(join(data, nameFile))) replaceFile(join(data, nameFile), `${name}\n`)
}

/** The other hosts that hold partitions, as far as the directory knows. */
export function ownersBeside(directory: string): Member[] {
  const name = identityIn(directory)?.name
  const members = clusterFileIn(directory).load()?.members ?? []
  return members.filter(each => each.name !== name && !isGone(each.state) && ['up', 'leaving'].includes(each.standing))
}

/**
 * With this file in its data directory, a host founds a cluster although it has `join`. The file is deleted once the cluster is
 * saved, and is lost with the disk, so the same settings never found a second cluster.
 */
export const foundingFile = 'founds-cluster'

/** Whether a start with these settings founds a new cluster. It never does if the directory knows of one. */
export function foundsCluster({ data, join: seeds, gatewayJoin }: Configuration['settings']): boolean {
  const mayFound = gatewayJoin.length === 0 && (seeds.length === 0 || existsSync(join(data, foundingFile)))
  return mayFound && !existsSync(stateFile(data, 'cluster'))
}

/** Whether the directory holds a cluster of one host. Such a host cannot join another cluster. */
export function isAloneIn(directory: string): boolean {
  return (
    clusterFileIn(directory)
      .load()
      ?.members.filter(member => !isGone(member.state)).length === 1
  )
}

/**
 * `cluster.json` in the data directory: the last known members, so that a restarted host can find them.
 * It is written when the membership changes, not with each heartbeat. A running host uses `HeldClusterFile`, whose saves do not block.
 * @param tableIn the directory whose table decides the version
 * @throws {VersionedFileError} when loading a file that is damaged, or of an unknown version
 */
export function clusterFileIn(
  directory: string,
  tableIn = directory
): { load(): ClusterState | undefined; save(state: ClusterState): void } {
  const path = stateFile(directory, 'cluster')
  return {
    load() {
      if (!existsSync(path)) return undefined
      return versionedContent(readFileSync(path, 'utf8'), path, dividedVersion)['state'] as ClusterState
    },
    save: state => replaceWithReserve(path, clusterText(state, tableIn))
  }
}

/** @param tableIn the directory whose table decides the version */
export function clusterText(state: ClusterState, tableIn: string): string {
  return `${JSON.stringify({ version: versionFor(state, tableIn), state }, undefined, 2)}\n`
}

/**
 * Gives `cluster.json` the version that the table needs. While the system thread runs, no other thread may call this.
 * @returns false if there is no such file yet
 */
export function restateVersion(directory: string): boolean {
  const found = stateToRestate(directory)
  if (typeof found === 'object') clusterFileIn(directory).save(found)
  return found !== 'missing'
}

/** The content of `cluster.json`, if it has another version than the table needs. */
export function stateToRestate(directory: string): ClusterState | 'missing' | 'right' {
  const path = stateFile(directory, 'cluster')
  if (!existsSync(path)) return 'missing'
  const { version, state } = versionedContent(readFileSync(path, 'utf8'), path, dividedVersion)
  return version === versionFor(state as ClusterState, directory) ? 'right' : (state as ClusterState)
}

/** What the system thread tells the main thread: see `RunPort`. */
export const runOutdated = 'run-outdated'
export const runRefused = 'run-refused'

/**
 * `runs.json` in the data directory: the host's last runs, and those of the members.
 * Adds the run `id`, unless an earlier life of the thread has.
 * @throws {VersionedFileError} if the file is damaged, or of an unknown version
 */
export function runPortIn(directory: string, id: string, tell: (name: string, why?: string) => void): RunPort {
  const path = stateFile(directory, 'runs')
  const textOf = (runs: RunHistory, witnessed: readonly HostRun[]): string =>
    `${JSON.stringify({ version: formatVersion, runs, witnessed })}\n`
  const before = existsSync(path) ? versionedContent(readFileSync(path, 'utf8'), path, formatVersion) : {}
  const witnessed = (before['witnessed'] ?? []) as readonly HostRun[]
  let history = withRun((before['runs'] ?? []) as RunHistory, id)
  replaceWithReserve(path, textOf(history, witnessed))
  let isSaving = false
  return {
    history: () => history,
    witnessed,
    // A slow disk must not delay gossip. If the tick cannot be saved, it is not announced either.
    tick(known) {
      if (isSaving) return
      isSaving = true
      const next = withTick(history)
      void replaceFileLater(path, textOf(next, known))
        .then(() => (history = next))
        .catch(() => {})
        .finally(() => (isSaving = false))
    },
    outdated: () => tell(runOutdated),
    refused: why => tell(runRefused, why)
  }
}
