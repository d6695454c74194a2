import type { Command } from 'commander'
import { type Clock, pause } from '../../runtime/time/clock.ts'
import { type ClusterNow, ClusterWatch } from '../connection/cluster-watch.ts'
import { whileRead, until } from '../interruption.ts'
import { withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import { forTerminal, painted, type Terminal } from '../terminal.ts'
import type { Screen } from '../text/screen.ts'
import { attentionOf, topLines } from '../text/top-text.ts'

interface Flags extends AdminFlags {
  readonly once?: boolean
  readonly busiest?: boolean
}

/** What the table shows. */
interface View {
  isBusiest: boolean
  /** Ends the pause between two refreshes. */
  wake(): void
}

const refreshMs = 2_000
/** Width of a table that is not printed to a screen. */
const columnsDefault = 80
const busiestKey = 'b'
/** Keys that end the command. In raw mode, Ctrl-C and Ctrl-D arrive as characters. */
const quitKeys: readonly string[] = ['q', 'Q', '\u0003', '\u0004']

export const notes = `
The display refreshes every 2 seconds. Press b to show the busiest clients, buckets and keys, and q to quit. If the output is not
a terminal, a single table is printed.

GET/s and PUT/s are averages over the last 2 to 12 seconds; deletes count as puts. GET ms and PUT ms are 99th percentiles. ERR/s
counts failed and refused requests. CPU is in cores, DISK is the share of the disk in use, and HINTS counts the writes that the
host is holding for other hosts.

--json prints a line {at, cluster, healthy, attention, hosts: [{name, state, silent, figures}]} on each refresh. figures has the
same form as in /api/v1/history, or is null if the host does not respond. --busiest adds busiest, as in /api/v1/busiest.`

/** The load of all hosts, live. */
export function define(command: Command, terminal: Terminal): void {
  command
    .option('--once', 'print once and exit')
    .option('--busiest', 'start with the view of the busiest clients, buckets and keys instead of the hosts')
  addAdminOptions(command).action((flags: Flags) => {
    const screen = flags.once === true || flags.json === true ? undefined : terminal.screen
    return withCluster(
      terminal,
      flags,
      cluster => {
        const watch = new ClusterWatch(cluster, terminal.clock, flags.timeout)
        const view: View = { isBusiest: flags.busiest === true, wake() {} }
        return whileRead(terminal, async signal => {
          if (flags.json === true) return await printLines(terminal, watch, view, signal, flags.once === true)
          if (screen !== undefined) return await showLive(terminal, screen, watch, view, signal)
          const size = { columns: terminal.output.columns || columnsDefault, rows: Number.POSITIVE_INFINITY }
          const lines = await topLines(terminal.output, await watch.refresh(true, view.isBusiest), size)
          await terminal.output.write(`${lines.join('\n')}\n`)
        })
      },
      // Report silent hosts on standard error only if there is no screen to show them.
      screen === undefined
    )
  })
}

async function printLines(
  terminal: Terminal,
  watch: ClusterWatch,
  view: View,
  signal: AbortSignal,
  isOnce: boolean
): Promise<void> {
  for await (const now of until(signal, refreshes(watch, terminal.clock, view, signal, true))) {
    await terminal.output.write(`${JSON.stringify(jsonOf(now, terminal.clock.wallMs()))}\n`)
    if (isOnce) return
  }
}

function jsonOf(now: ClusterNow, atMs: number): object {
  const { cluster, health } = now.about
  return {
    at: new Date(atMs).toISOString(),
    cluster,
    healthy: health.healthy,
    attention: attentionOf(now),
    hosts: now.hosts.map(({ about, figures, isSilent }) => ({
      name: about.name,
      state: about.state,
      silent: isSilent,
      figures: figures ?? null
    })),
    ...(now.busiest === undefined ? {} : { busiest: now.busiest })
  }
}

async function showLive(terminal: Terminal, screen: Screen, watch: ClusterWatch, view: View, signal: AbortSignal): Promise<void> {
  const ending = new AbortController()
  const end = (): void => ending.abort()
  signal.addEventListener('abort', end)
  let latest: ClusterNow | undefined
  const draw = async (): Promise<void> => {
    if (latest === undefined) return
    const lines = await topLines(terminal.output, latest, { columns: screen.columns, rows: screen.rows - 1 })
    const keys = `${busiestKey}: ${view.isBusiest ? 'hosts' : 'busiest clients, buckets and keys'}   q: quit`
    if (!ending.signal.aborted) screen.draw([...lines, painted(terminal.output, 'dim', keys)].map(forTerminal))
  }
  const close = screen.open(key => {
    if (quitKeys.includes(key)) end()
    else if (key === busiestKey) {
      view.isBusiest = !view.isBusiest
      view.wake()
    } else if (key === '') void draw()
  })
  try {
    screen.draw(['asking the hosts …'])
    for await (latest of until(ending.signal, refreshes(watch, terminal.clock, view, ending.signal, false))) await draw()
  } finally {
    close()
  }
}

/** Yields the current figures every two seconds. @param waitsForAll whether the first refresh waits for all hosts */
async function* refreshes(
  watch: ClusterWatch,
  clock: Clock,
  view: View,
  signal: AbortSignal,
  waitsForAll: boolean
): AsyncGenerator<ClusterNow> {
  for (let isPatient = waitsForAll; !signal.aborted; isPatient = false) {
    const startedMs = clock.now()
    yield await watch.refresh(isPatient, view.isBusiest)
    const woken = new Promise<void>(resolve => {
      view.wake = resolve
    })
    await Promise.race([pause(clock, startedMs + refreshMs - clock.now(), signal), woken])
  }
}
