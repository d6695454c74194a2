import { existsSync, mkdirSync, readdirSync, renameSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { ClusterState } from '../../actors/membership/gossip-protocol.ts'
import { assert } from '../../model/assertion.ts'
import type { DiskFacts } from '../../model/machine-facts.ts'
import { isGone, type Member } from '../../model/membership/membership.ts'
import { freeSeat } from '../../model/ring/seat.ts'
import type { Log } from '../../runtime/log.ts'
import { flushFolder, replaceFile } from '../../storage/directory/durable-file.ts'
import { type IdentityFile, identityIn } from '../../storage/directory/host-identity.ts'
import { stateFile } from '../../storage/directory/state-files.ts'
import { bytesIn } from '../../storage/table/table-map.ts'
import { logDirectory, partsDirectory, tableDirectory } from '../../storage/table/table.ts'
import { hostSettingsSchema } from '../configuration/configuration-schema.ts'
import { clusterFileIn } from './cluster-file.ts'
import { HeldDirectory } from '../../storage/directory/held-directory.ts'

/*
 * The data of a host that healing took out is outdated, so the host joins again without it. It may have writes that reached no
 * other host, and is therefore kept in `set-aside/UID`, as a store of its own. That is inside the data directory, which may be a
 * mount point.
 *
 * The identity stays, and gets a new uid once the start finds the store empty. Until then, each start repeats the steps here, so a
 * crash between them does no harm. The list of members stays too: it names the hosts to join, and keeps a founder from founding.
 */

const folderOf = (data: string): string => join(data, 'set-aside')

interface HealedHost {
  readonly identity: IdentityFile
  readonly known: ClusterState
  readonly row: Member
}

/** What the directory knows of its host, if healing has taken that out of the cluster. */
export function healedHostIn(data: string): HealedHost | undefined {
  const identity = identityIn(data)
  const known = clusterFileIn(data).load()
  if (identity === undefined || known === undefined) return undefined
  const row = known.members.find(({ uid }) => uid === identity.uid)
  return row?.isHealed === true && isGone(row.state) ? { identity, known, row } : undefined
}

/** Empties the store if healing has taken its host out. The caller must hold the directory's lock. Idempotent. */
export async function setAsideIfHealed(data: string, log: Log): Promise<void> {
  const healed = healedHostIn(data)
  if (healed === undefined) return
  const { identity, known, row } = healed
  const copy = join(folderOf(data), String(row.uid))
  for (const earlier of copiesIn(data)) if (earlier !== copy) await deleteCopy(earlier)
  mkdirSync(copy, { recursive: true })
  if (identityIn(copy) === undefined) {
    clusterFileIn(copy, data).save({ cluster: known.cluster, members: [loneRowOf(row)], table: known.table })
    replaceFile(stateFile(copy, 'identity'), `${JSON.stringify(identity)}\n`)
  }
  for (const folder of [folderOf(data), data]) await flushFolder(folder)
  const files = (['record-keys', 'users', 'runs'] as const).map(name => (directory: string) => stateFile(directory, name))
  for (const pathIn of [...files, logDirectory, tableDirectory])
    if (existsSync(pathIn(data))) renameSync(pathIn(data), pathIn(copy))
  await flushFolder(copy)
  // Bucket properties may have been deleted as well. Saving also makes the moves durable.
  clusterFileIn(data).save({ cluster: known.cluster, members: known.members, table: {} })
  assert(copiesIn(data).length === 1 && !existsSync(tableDirectory(data)), 'a host returns with no records, and one copy aside')
  log.warn(
    { formerly: row.uid, folder: copy, bytes: bytesOf([copy]) },
    'the cluster removed this host while it was unavailable, so it rejoins as a new, empty member: its old data has been set aside, and may be deleted'
  )
}

/** The row of the same host as the only member of a cluster. */
function loneRowOf(row: Member): Member {
  // Commands with `--data` open a store in the default datacenter.
  const dc = hostSettingsSchema.properties.dc.default as string
  const { name, uid, incarnation, zone, weight, heartbeat, threads, http, nats, route, version, pid } = row
  const kept = { name, uid, incarnation, dc, zone, weight, heartbeat, threads, http, nats, route, version, pid }
  return { state: 'up', standing: 'up', seen: '', arrived: '', seat: freeSeat([], kept), ...kept }
}

/**
 * Makes the data that was set aside give way to the host's own. It is deleted once it takes more room than clients have left.
 * @returns a function to call with the bytes that clients may still fill
 */
export function watchSetAside(data: string, log: Log): (roomBytes: number) => Promise<void> {
  const folder = folderOf(data)
  const copies = copiesIn(data)
  let bytes = bytesOf(copies)
  return async roomBytes => {
    if (bytes === 0 || bytes <= roomBytes) return
    const fields = { folder, bytes }
    bytes = 0
    const left = copies.filter(copy => existsSync(copy))
    if (left.length === 0) return
    await Promise.all(left.map(deleteCopy)).then(
      () => log.warn(fields, 'the data that was set aside has been deleted, because the disk is low on space'),
      (error: Error) =>
        log.error({ error: error.message, ...fields }, 'the data that was set aside cannot be deleted: delete it by hand')
    )
  }
}

/** What `watchSetAside` can still free. An operator may delete or rename a copy at any time. */
export function setAsideFacts(data: string): Pick<DiskFacts, 'set_aside_bytes'> {
  try {
    const bytes = bytesOf(copiesIn(data))
    return bytes === 0 ? {} : { set_aside_bytes: bytes }
  } catch {
    // The copy is being deleted, or cannot be read.
    return {}
  }
}

/** Anything else in the folder is an operator's, such as an export or a copy that was renamed. */
function copiesIn(data: string): string[] {
  const folder = folderOf(data)
  return (existsSync(folder) ? readdirSync(folder) : [])
    .filter(name => /^\d+$/.test(name))
    .map(name => join(folder, name))
    .filter(copy => existsSync(stateFile(copy, 'identity')))
}

/** The records go first: after a crash, a folder without its identity would stay. */
async function deleteCopy(copy: string): Promise<void> {
  HeldDirectory.checkAround(copy)
  for (const path of [tableDirectory(copy), logDirectory(copy), copy]) await rm(path, { recursive: true, force: true })
}

function bytesOf(copies: readonly string[]): number {
  return bytesIn(copies.flatMap(copy => [tableDirectory(copy), partsDirectory(copy), logDirectory(copy)]))
}
