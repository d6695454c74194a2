import type { DiskGrowth } from './history/figure-history.ts'
import type { KeptSettings } from './kept-settings.ts'

/** State of the machine on which a host runs, as the host reports it. Unknown figures are null. Plain values. */
export interface MachineFacts {
  /** The file system that holds the host's data. */
  readonly disk: DiskFacts
  readonly memory: MemoryFacts
  /** Files and connections of the process. */
  readonly open_files: { readonly limit: number | null; readonly used: number | null }
  /** Address space that is still available to the process; null if it is not limited. */
  readonly address_space_left_bytes: number | null
  /** When the host's certificate or a CA certificate that it needs expires, in milliseconds since 1970; null without TLS. */
  readonly certificate_expires_ms: number | null
  readonly kernel: KernelFacts
  /** The host's own values of these settings, unless they are the defaults. Releases up to 0.5.0 leave it out. */
  readonly settings?: Partial<KeptSettings>
  /** Version of the nats-server that the host runs. Missing if it runs none, and in earlier releases. */
  readonly nats_server_version?: string | undefined
  /** Version of Node, such as `24.1.0`. Missing under Bun and Deno, and in releases up to 0.7.0. */
  readonly node_version?: string
  /** Releases up to 0.4.0 leave it out. */
  readonly log_damage?: LogDamageFacts
  /** Set while the table takes no writes. Releases up to 0.5.0 leave out this member and the next. */
  readonly table_stall?: TableStall | undefined
  /** Damaged records without another copy were dropped, and an operator has yet to delete their list. */
  readonly has_lost_records?: boolean
  /** Kept files of parts that were replaced by empty ones, if there are any. */
  readonly damaged_parts?: number | undefined
  /** Set while the table is one file, although it is too large for that. */
  readonly undivided?: Undivided | undefined
}

export interface Undivided {
  /** What keeps it from dividing itself; missing if it waits for a command. */
  readonly why?: string
}

export interface TableStall {
  /** `files`: the directory or the table is no longer at its path. `disk`: writes to the table fail or hang. */
  readonly cause: 'files' | 'disk'
  readonly detail: string
}

export interface LogDamageFacts {
  /** Segments of the commit log that have lost flushed writes, and are still kept in the data directory. */
  readonly files: number
  /** Damaged segments of this run that lost no write. */
  readonly repairs: number
}

/** What a host's own files take. */
export interface DataBytes {
  readonly data_bytes: number
  /** The part that deleted records have left free inside the files. */
  readonly data_free_bytes: number
  /** Bytes by which compression has shrunk the stored records. Releases up to 0.4.0 leave it out. */
  readonly data_saved_bytes?: number
  /** Number of files into which the table is divided, if it is. */
  readonly table_parts?: number
  /** From 0 to 1, while the table is being divided. */
  readonly dividing_share?: number
}

/** Earlier releases leave out the `DataBytes`. */
export interface DiskFacts extends Partial<DataBytes> {
  readonly bytes: number
  readonly used_bytes: number
  /** What counts as free for the high-water mark: see docs/storage.md. Releases up to 0.6.0 leave it out. */
  readonly free_bytes?: number
  /** What the table's records take, without the log and the reserve. Releases up to 0.6.0 leave it out. */
  readonly table_bytes?: number
  /** Data from before a healing, which the host deletes once it needs the room; absent if there is none. */
  readonly set_aside_bytes?: number
  /** Seconds until the disk is full at the pace of up to an hour; null if it is not filling, or not known yet. */
  readonly full_in_seconds: number | null
  /** What that forecast rests on. Earlier releases leave it out. */
  readonly growth?: DiskGrowth
  /** Set while the disk is above its high-water mark, and clients may only delete. */
  readonly refuses_writes?: true
}

/** With less free space than this, and than this share of the disk, the next file of the commit log may not fit. */
const freeBytesMin = 64 * 2 ** 20
const freeShareMin = 0.01

/** Whether writes are refused or may fail. A disk can be full below its mark, which counts the free space inside the table. */
export function lacksRoom({
  bytes,
  used_bytes: used,
  refuses_writes: refusesWrites
}: Omit<DiskFacts, 'full_in_seconds'>): boolean {
  return refusesWrites === true || bytes - used < Math.min(freeBytesMin, freeShareMin * bytes)
}

export interface MemoryFacts {
  /** Memory of the machine, or of the container if that is less. */
  readonly bytes: number
  readonly available_bytes: number | null
  /** Memory of the process that was moved to the swap space. */
  readonly swapped_bytes: number | null
}

export interface KernelFacts {
  /** `net.core.somaxconn`: connections that may wait to be accepted. */
  readonly waiting_connections_max: number | null
  /** Memory that may still be allocated if `vm.overcommit_memory` is 2; null otherwise. */
  readonly commit_left_bytes: number | null
}
