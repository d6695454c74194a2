import { listed } from '../../api/wording.ts'
import type { DiskFacts } from '../../model/machine-facts.ts'
import { way } from '../../model/remedy.ts'
import { below, checkRow, from } from './health-row.ts'

/** Number of files that a host should be able to open. Each connection counts as one. */
const openFilesMin = 4_096
const day = 86_400
export const fullDiskPage = 'docs/troubleshooting.md#free-a-full-disk'

/** A disk, and the hosts that are down: see `absentNames`. */
export type DiskSituation = DiskFacts & { readonly absent: readonly string[] }

/** While a host is down, no host can join, and deletes leave their tombstones. @returns undefined if none is down */
export function outageRemedy(absent: readonly string[]): string | undefined {
  if (absent.length === 0) return undefined
  const it = absent.length === 1 ? 'it' : 'them'
  return `start ${listed(absent)} again, or replace or remove ${it}, so that expired and deleted values can be erased again. Until then, only adding disk space helps; see ${fullDiskPage}`
}

/** More hosts help only if the host's own files take most of the disk. */
function roomRemedy({ used_bytes: used, data_bytes: own = used, absent }: DiskSituation, effect: string): string {
  if (2 * own <= used) return `delete other files on that disk, or enlarge it: ${effect}; see ${fullDiskPage}`
  return outageRemedy(absent) ?? `free up space, enlarge the disk, or add hosts: ${effect}; see ${fullDiskPage}`
}

const fullShares = Object.freeze({ warning: 0.85, problem: 0.95 })

/** Whether the disk would not count as nearly full without the free space inside the host's files, which new values reuse. */
export function hasRoomInside({ bytes, used_bytes: used, data_free_bytes: inside = 0 }: DiskFacts): boolean {
  return (used - inside) / bytes < fullShares.warning
}

export function growsByOthers({ growth }: DiskFacts): boolean {
  const { used_bytes_per_second: all, data_bytes_per_second: own } = growth ?? {}
  return typeof all === 'number' && typeof own === 'number' && all > Math.max(0, 2 * own)
}

/** The rows of the table of health for what the checks find on one machine. */
export const machineRows = {
  disk_high_water: checkRow<DiskSituation>({
    severity: ({ refuses_writes: refusesWrites }) => refusesWrites && 'problem',
    mayRefuse: true,
    cause: 'the rest of the disk is reserved for deletes and repair',
    remedy: disk => roomRemedy(disk, 'writes resume once there is enough free space')
  }),
  /** Once it has no room at all, there is also the reason `no_room`. The alert `CarillonDiskFills` has the lower share. */
  disk_full: checkRow<DiskSituation>({
    severity(disk) {
      const severity = from(fullShares, disk.used_bytes / disk.bytes)
      return severity && hasRoomInside(disk) ? 'warning' : severity
    },
    mayRefuse: false,
    cause: 'a full disk refuses writes',
    remedy: disk =>
      hasRoomInside(disk)
        ? `keep other files off that disk. To shrink the host’s files, see ${fullDiskPage}`
        : roomRemedy(disk, 'writes are refused once it is full')
  }),
  disk_filling: checkRow<DiskSituation>({
    severity: ({ full_in_seconds: seconds }) => below({ warning: 7 * day, problem: day }, seconds ?? Infinity),
    mayRefuse: false,
    cause: 'a full disk refuses writes',
    remedy: disk =>
      growsByOthers(disk)
        ? `other files are growing faster than the host’s data: find what else writes to that disk, and stop it; see ${fullDiskPage}`
        : (outageRemedy(disk.absent) ??
          `free up space, enlarge the disk, or add hosts: writes are refused once it is full; see ${fullDiskPage}`)
  }),
  free_in_files: checkRow<{ host: string }>({
    severity: 'warning',
    mayRefuse: false,
    cause: 'deleted keys leave free space in the files until a compaction',
    remedy: ({ host }) => [way('unless new data will fill the files, shrink them', `carillon compact --host ${host}`)]
  }),
  table_undivided: checkRow<{ host: string }>({
    severity: 'warning',
    mayRefuse: false,
    cause:
      'joins and backups cannot read a large file sequentially, which makes them much slower, and the file does not shrink automatically',
    remedy: ({ host }) => [way('divide it (see docs/storage.md#a-divided-table)', `carillon compact --divide --host ${host}`)]
  }),
  join_awaits_division: checkRow({
    severity: 'warning',
    mayRefuse: false,
    cause: 'a data transfer waits up to a minute for the table to be divided, and then competes with the division for disk I/O',
    remedy: 'wait; if dividing the table makes no progress, check the disk and the log of that host'
  }),
  parts_lost: checkRow({
    severity: 'problem',
    mayRefuse: false,
    cause: 'a file in table/parts was missing or damaged, or came from another table or another point in time',
    remedy: 'check the disk, then move table/parts/*.damaged out of the data directory; see docs/storage.md#a-lost-part'
  }),
  log_damaged: checkRow({
    severity: 'problem',
    mayRefuse: false,
    cause: 'the disk corrupted or lost data that had been flushed',
    remedy: 'check the disk, then move log/*.damaged out of the data directory; see docs/recovery.md#recover-from-a-damaged-log'
  }),
  log_repaired: checkRow({
    severity: 'warning',
    mayRefuse: false,
    cause: 'the disk or another program modified the commit log',
    remedy: 'check the disk and the memory of the machine, and make sure that no cleanup job deletes log/*.log'
  }),
  files_moved: checkRow({
    severity: 'problem',
    mayRefuse: true,
    cause: 'new writes would be missing after the next restart',
    remedy:
      'move the file back. If only a lock file is affected, restart the host instead. If the only copy was deleted, take a backup before you stop the host; see docs/storage.md#files-that-change-while-in-use'
  }),
  table_stalled: checkRow({
    severity: 'problem',
    mayRefuse: true,
    cause: 'its disk is full, failing or hanging',
    remedy:
      'check the disk and its free space; keep the files in log/, which hold the writes until the table can be written again'
  }),
  records_lost: checkRow({
    severity: 'problem',
    mayRefuse: false,
    cause: 'the disk corrupted stored data',
    remedy:
      'check the disk. The file lost-records in the data directory lists the affected keys: write them again, then delete that file'
  }),
  /** Hosts warn 21 days before a certificate expires, and alerts fire 14 days before. */
  certificate: checkRow<{ secondsLeft: number }>({
    severity: ({ secondsLeft }) => below({ warning: 21 * day, problem: 14 * day }, secondsLeft),
    mayRefuse: false,
    cause: 'clients and other hosts refuse an expired certificate',
    remedy: [
      way(
        'replace the files of tls.cert and tls.key. No restart is needed. If the host runs under systemd, reload it',
        'systemctl reload carillon'
      )
    ]
  }),
  memory: checkRow<{ shareLeft: number }>({
    severity: ({ shareLeft }) => below({ warning: 0.1, problem: 0.05 }, shareLeft),
    mayRefuse: false,
    cause: 'the programs on this machine are using nearly all of its memory',
    remedy: 'add memory, or move other programs off this machine: the operating system kills processes when memory runs out'
  }),
  parts_memory: checkRow({
    severity: 'warning',
    mayRefuse: false,
    cause:
      'the table has too many parts for this machine, so some of them may not release their free space until the host restarts',
    remedy:
      'add memory, or replace the host with an empty one, whose table will have fewer parts; see docs/storage.md#a-divided-table'
  }),
  swapped: checkRow({
    severity: 'warning',
    mayRefuse: false,
    cause: 'the machine is or was short of memory',
    remedy: 'add memory, or disable swap (swapoff -a): swapping makes requests wait for the disk'
  }),
  open_files: checkRow<{ used: number; limit: number }>({
    severity: ({ used, limit }) =>
      from({ warning: 0.6, problem: 0.8 }, used / limit) ?? (limit < openFilesMin ? 'warning' : undefined),
    mayRefuse: false,
    cause: 'at the limit, the host accepts no more connections',
    remedy: 'raise the limit (ulimit -n 65536, or LimitNOFILE=65536 in the service)'
  }),
  address_space: checkRow({
    severity: 'problem',
    mayRefuse: false,
    cause: 'each thread reserves far more address space than it uses',
    remedy: 'raise the limit (ulimit -v unlimited)'
  }),
  kernel: checkRow<{ setting: 'overcommit_memory' | 'somaxconn' }>({
    severity: ({ setting }) => (setting === 'overcommit_memory' ? 'problem' : 'warning'),
    mayRefuse: false,
    cause: 'a kernel setting is too restrictive for a host',
    remedy: ({ setting }) =>
      setting === 'overcommit_memory'
        ? [way('add swap space, or allow memory overcommit', 'sysctl -w vm.overcommit_memory=0')]
        : [
            way(
              'raise it, so that connections are not refused when many clients reconnect at once',
              'sysctl -w net.core.somaxconn=4096'
            )
          ]
  }),
  nats_server_outdated: checkRow({
    severity: 'warning',
    mayRefuse: false,
    cause: 'later versions have fixed this',
    remedy: [
      way('set nats.server to a current nats-server, or install one as the user that runs the host', 'carillon setup'),
      way('then restart the host')
    ]
  }),
  node_outdated: checkRow({
    severity: 'warning',
    mayRefuse: false,
    cause: 'Carillon works on it, but vulnerabilities in this version of Node remain unfixed',
    remedy: 'install Node 24 or later, then restart the host, or the program that has opened the store'
  }),
  // Only the doctor finds the rest, on a machine where no host runs.
  configuration: checkRow({
    severity: 'problem',
    mayRefuse: false,
    cause: 'a host checks its settings before it starts',
    remedy: [way('correct the settings, and check them', 'carillon config check')]
  }),
  data_refused: checkRow({
    severity: 'problem',
    mayRefuse: false,
    cause: 'a data directory belongs to one host',
    remedy: 'correct the host’s name (--name) or its data directory (--data)'
  }),
  own_cluster: checkRow({
    severity: 'warning',
    mayRefuse: false,
    cause: 'two clusters cannot be merged',
    remedy: 'to join another cluster, use an empty data directory; to keep this data, remove the join setting'
  }),
  nats_server: checkRow({
    severity: 'problem',
    mayRefuse: false,
    cause: 'each host needs its own nats-server',
    remedy: [way('install one', 'carillon setup')]
  }),
  port_taken: checkRow({
    severity: 'problem',
    mayRefuse: false,
    cause: 'a host cannot start unless it can open all of its ports',
    remedy: 'stop the other program, or configure a different port for the host'
  })
}
