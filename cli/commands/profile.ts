import type { Command } from 'commander'
import { printable } from '../../api/wording.ts'
import { limits } from '../../model/limits.ts'
import type { ProfileShown } from '../../ops/profile/profile.ts'
import { profileDefaults } from '../../ops/profile/profile-operations.ts'
import { pause } from '../../runtime/time/clock.ts'
import type { Cluster } from '../connection/cluster.ts'
import { askAdmin } from '../connection/cluster-shapes.ts'
import { downloadFile } from '../connection/downloaded-file.ts'
import { wholeOption, withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import { CommandFailure, painted, type Terminal } from '../terminal.ts'
import { jsonLine } from '../text/silent-host.ts'
import { tableOf } from '../text/table.ts'
import { labelled } from '../text/wrapping.ts'

interface Flags extends AdminFlags {
  readonly host?: string
  readonly thread: string
  readonly seconds: number
  readonly out?: string
  readonly top: number
}

/** Interval between polls after the profile's time is up, while the thread summarises it. */
const pollMs = 200
const pollsMax = 150

export const notes = `
A host takes one profile at a time, and completes it even if you interrupt the command.

--json prints {host, id, thread, seconds, file, duration_ms, samples, idle_share, busy_ms, garbage_share, native_share,
functions_seen, functions}.`

/**
 * Takes a CPU profile of one thread and prints it; `--out` saves the file as well. The host finishes the profile if the command
 * is interrupted.
 */
export function define(command: Command, terminal: Terminal): void {
  command
    .description('Take a CPU profile of one thread of a host, and summarise it by function.')
    .option('--host <NAME>', 'the host to profile (default: the first host that responds)')
    .option('--thread <NAME>', 'the thread to profile: main, system, api, data-0, data-1 and so on', profileDefaults.thread)
    .addOption(
      wholeOption('--seconds <S>', 'length of the profile in seconds', 1, limits.profileSecondsMax).default(
        profileDefaults.seconds
      )
    )
    .option('--out <FILE>', 'also save the profile to this file; Chrome DevTools can open it if its name ends in .cpuprofile')
    .addOption(
      wholeOption('--top <N>', 'maximum number of functions to list', 1, limits.profileRowsMax).default(profileDefaults.rows)
    )
  addAdminOptions(command).action((flags: Flags) =>
    withCluster(terminal, flags, async cluster => {
      const profile = await takeProfile(terminal, cluster, flags)
      if (profile.table === null) throw new CommandFailure(`the profile failed: ${printable(profile.error)}`)
      const written = flags.out === undefined ? undefined : await writeFile(cluster, profile, flags.out, flags.timeout)
      if (flags.json === true) {
        const { host, id, thread, seconds, table } = profile
        await terminal.output.write(jsonLine(cluster, { host, id, thread, seconds, file: flags.out ?? null, ...table }))
        return
      }
      await terminal.output.write(await textOf(terminal, profile))
      if (written !== undefined)
        await terminal.errors.write(
          `${written} bytes written to ${flags.out}: open it in Chrome DevTools with Performance > Load profile\n`
        )
    })
  )
}

async function takeProfile(terminal: Terminal, cluster: Cluster, flags: Flags): Promise<ProfileShown> {
  const { host: named, thread, seconds, top, timeout } = flags
  const order = { thread, seconds, ...(named === undefined ? {} : { host: named }) }
  const { host, id } = await askAdmin(cluster, 'profile-begin', order, timeout, 'id')
  await terminal.errors.write(`profiling ${printable(thread)} of ${host} for ${seconds} s …\n`)
  await pause(terminal.clock, seconds * 1_000)
  for (let poll = 0; poll < pollsMax; poll++) {
    const profile = await askAdmin(cluster, 'profile', { host, top }, timeout, 'state')
    if (profile.id !== id) throw new CommandFailure(`another profile was started on ${host} before this one was read: try again`)
    if (profile.state !== 'running') return profile
    await pause(terminal.clock, Math.max(pollMs, profile.left_ms))
  }
  throw new CommandFailure(`${host} did not finish the profile: see its log`)
}

/** @returns the size of the file in bytes */
function writeFile(cluster: Cluster, { host, id }: ProfileShown, path: string, timeoutMs: number): Promise<number> {
  return downloadFile(cluster, { request: 'profile-piece', host, id, path, timeoutMs })
}

async function textOf({ output }: Terminal, { host, thread, table }: ProfileShown): Promise<string> {
  const { duration_ms, samples, idle_share, busy_ms, garbage_share, native_share, functions_seen, functions } = table!
  const code = 1 - garbage_share - native_share
  const lines = [
    `${painted(output, 'bold', `${thread} of ${host}`)}: ${(duration_ms / 1_000).toFixed(1)} s, ${samples} samples, ${percent(idle_share)} % idle`,
    labelled(
      output,
      '',
      `busy ${busy_ms.toFixed(0)} ms: ${percent(busy_ms > 0 ? code : 0)} % JavaScript, ${percent(native_share)} % native code, ${percent(garbage_share)} % garbage collection`
    ),
    `${functions.length} of ${functions_seen} functions, sorted by self time, in ms and as % of the busy time`
  ]
  const figures = [
    functions.map(row => row.self_ms.toFixed(1)),
    functions.map(row => percent(row.self_share)),
    functions.map(row => row.total_ms.toFixed(1)),
    functions.map(row => percent(row.total_share))
  ].map(aligned)
  const rows = functions.map((row, at) => [...figures.map(column => column[at]!), `${row.function}  ${row.place}`.trimEnd()])
  return `${lines.join('\n')}\n\n${await tableOf(output, ['self', '%', 'total', '%', 'function and location'], rows)}`
}

function percent(share: number): string {
  return (share * 100).toFixed(1)
}

/** Pads numbers so that their decimal points line up. */
function aligned(column: readonly string[]): readonly string[] {
  const width = Math.max(0, ...column.map(cell => cell.length))
  return column.map(cell => cell.padStart(width))
}
