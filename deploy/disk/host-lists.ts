import { setTimeout as wait } from 'node:timers/promises'
import { MessageChannel } from 'node:worker_threads'
import type { ListContext } from '../../actors/vnode/changes/change-list.ts'
import { type DivisionTerms, ListDivision } from '../../actors/vnode/changes/list-division.ts'
import { threadAddressOf } from '../../bus/bus.ts'
import type { Log } from '../../runtime/log.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import type { HostIdentity } from '../../storage/directory/host-identity.ts'
import { LmdbStore } from '../../storage/lmdb-store.ts'
import { connectTableWriter } from '../../storage/table/table-writer-protocol.ts'
import { diskUseAt } from '../../storage/directory/disk-space.ts'
import { clusterFileIn } from './cluster-file.ts'
import type { HostTable } from './host-table.ts'
import { ThreadEncryption } from './thread-encryption.ts'

export interface ListsPlace {
  readonly directory: string
  readonly identity: HostIdentity
  readonly threads: number
  readonly table: HostTable
  readonly recordKeys: readonly Uint8Array[]
  readonly log: Log
}

/** The copies take this many times the size of the lists, in the log and the table together. */
const roomFactor = 4

/**
 * Keeps the lists of changes if the last run had another number of data threads. Call it before they start. It writes to the log
 * of thread 0, as if that thread had run once already.
 */
export async function divideLists(place: ListsPlace): Promise<void> {
  const { directory, identity, threads, table } = place
  const { formerLists: from, listEra: era, generation } = identity
  const partitions = from && clusterFileIn(directory).load()?.cluster.partitions
  if (from === undefined || partitions === undefined) return
  const { port1, port2 } = new MessageChannel()
  table.connect(port2)
  const format = ThreadEncryption.of(place.recordKeys)?.cipher
  const store = LmdbStore.open({ directory, thread: 0, generation, tableWriter: connectTableWriter(port1), format })
  try {
    await divide(store, { partitions, from, to: { era, threads } }, place)
  } finally {
    await store.close()
    port1.close()
  }
  await table.recover(0)
}

async function divide(store: LmdbStore, terms: DivisionTerms, { directory, identity, log }: ListsPlace): Promise<void> {
  const now = (): number => systemClock.now()
  const thread = threadAddressOf(identity.name, 'main')
  // No lister runs yet that could be signalled.
  const context: ListContext = {
    now,
    recently: now,
    wallMs: () => systemClock.wallMs(),
    random: Math.random,
    thread,
    signal() {}
  }
  const division = new ListDivision(store, terms, context)
  if (division.lists.length === 0) return
  const bytes = division.lists.reduce((sum, list) => sum + list.bytes, 0)
  const fields = { threads: terms.to.threads, formerly: terms.from.threads, bytes }
  const warn = (why: string): void =>
    log.warn(
      fields,
      `the lists of changes cannot be converted to the new number of threads, so consumers may have to read all keys again: ${why}`
    )
  const disk = diskUseAt(directory)
  if (disk.bytes > 0 && disk.bytes - disk.used <= roomFactor * bytes) return warn('the disk has too little free space for a copy')
  log.info(fields, 'the number of data threads has changed: dividing the lists of changes among them')
  for (const _ of division.steps()) await wait(1)
  if (division.fault !== undefined) return warn(division.fault.detail)
  // The former heads are gone, and the start may be interrupted while the copies move to the table.
  identity.endFormerLists()
}
