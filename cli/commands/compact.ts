import { type Command, Option } from 'commander'
import type { Packing } from '../../actors/membership/host-protocol.ts'
import { StoreError } from '../../api/requests/errors.ts'
import { bytesText, printable } from '../../api/wording.ts'
import { wireOfPacking, wireOfParts } from '../../model/wire-version.ts'
import type { CompactionShown } from '../../ops/admin.ts'
import { isUp } from '../../ops/cluster/host-states.ts'
import { answered } from '../../ops/host-questions.ts'
import { pause } from '../../runtime/time/clock.ts'
import type { Cluster } from '../connection/cluster.ts'
import { askAdmin, describeCluster } from '../connection/cluster-shapes.ts'
import { addAdminOptions, type AdminFlags, clusterOptionsOf, withCluster } from '../options.ts'
import { CommandFailure, type Terminal } from '../terminal.ts'
import { startProgress } from '../text/progress.ts'
import { jsonLine } from '../text/silent-host.ts'

interface Flags extends AdminFlags {
  readonly host?: string
  readonly packing?: Packing
  readonly divide?: true
}

const pollMs = 250
/** Consecutive questions that the host may leave unanswered. */
const missesMax = 5

export const notes = `
Compaction copies the host’s table, so the disk needs free space for the bytes in use, or for one part if the table is divided.
Otherwise the host refuses to compact. Interrupting the command does not stop the compaction. If the host is already compacting,
the command waits for it to finish.

New data directories pack small records, which means compressing them with shared dictionaries. --packing on enables this for an
older directory, and packs its existing records. Releases up to 0.4.0 cannot open a packed directory; --packing off unpacks it
for them. Either choice stays in effect until you change it.

A new data directory divides its table into several files once it grows large. --divide does this immediately, for any directory.
It cannot be undone, and releases up to 0.6.0 cannot open a divided directory.

--json prints {host, state, began_ms, done_share, bytes_before, bytes_after, error}, and packing or divide if they were given.`

export function define(command: Command, terminal: Terminal): void {
  command
    .description('Reclaim the disk space that deleted values have left in a host’s files. The host continues to serve requests.')
    .option('--host <NAME>', 'the host to compact (default: the first host that responds)')
    .addOption(new Option('--packing <MODE>', 'also pack or unpack its records').choices(['on', 'off']))
    .option('--divide', 'also divide its table into several files')
  addAdminOptions(command).action((flags: Flags) =>
    withCluster(terminal, flags, async cluster => {
      const direct = await directConnection(terminal, cluster, flags)
      try {
        await compact(terminal, direct ?? cluster, flags)
      } finally {
        await direct?.close()
      }
    })
  )
}

/**
 * Earlier releases cannot pass `--packing` or `--divide` on. While the cluster has one, the request goes straight to its host.
 * @returns undefined if that is not needed, or the host's own address does not answer from here
 */
async function directConnection(terminal: Terminal, cluster: Cluster, flags: Flags): Promise<Cluster | undefined> {
  if ((flags.packing ?? flags.divide) === undefined || flags.host === undefined) return undefined
  const [needed, act] = flags.divide ? [wireOfParts, 'divide'] : [wireOfPacking, 'pack']
  const { wire, hosts } = await describeCluster(cluster, flags.timeout)
  const host = hosts.find(each => each.name === flags.host && isUp(each))
  if ((wire ?? 0) >= needed || host === undefined) return undefined
  if (host.wire.most < needed) throw new CommandFailure(`${host.name} runs a release that cannot ${act}: upgrade it first`)
  return answered(terminal.connect({ ...clusterOptionsOf(terminal, flags), servers: [host.nats] }))
}

async function compact(terminal: Terminal, cluster: Cluster, flags: Flags): Promise<void> {
  const begun = await askAdmin(
    cluster,
    'compact',
    {
      ...(flags.host !== undefined && { host: flags.host }),
      ...(flags.packing && { packing: flags.packing }),
      ...(flags.divide && { divide: true })
    },
    flags.timeout,
    'state'
  )
  const ignored = (['packing', 'divide'] as const).find(name => flags[name] !== undefined && begun[name] !== flags[name])
  if (ignored !== undefined)
    throw new CommandFailure(
      `the host that answered does not support --${ignored}, and started a compaction without that option: specify a newer host in --servers`
    )
  const ended = await awaitEnd(terminal, cluster, begun, flags.timeout)
  const { host, bytes_before: before, bytes_after: after, error } = ended
  if (flags.json === true) await terminal.output.write(jsonLine(cluster, ended))
  if (after === null) throw new CommandFailure(`the compaction of ${host} failed: ${printable(error)}`)
  if (flags.json !== true) await terminal.output.write(`${host}: ${bytesText(before)} before, ${bytesText(after)} after\n`)
}

async function awaitEnd(
  terminal: Terminal,
  cluster: Cluster,
  begun: CompactionShown,
  timeoutMs: number
): Promise<CompactionShown> {
  const { host } = begun
  let shown = begun
  const progress = await startProgress(terminal, `compacting ${host}`, 1_000, () => ({
    doneUnits: 1_000 * shown.done_share,
    text: `${Math.floor(100 * shown.done_share)} % of ${bytesText(begun.bytes_before)}`
  }))
  try {
    for (let misses = 0; shown.state === 'running'; ) {
      await pause(terminal.clock, pollMs)
      try {
        shown = await askAdmin(cluster, 'compaction', { host }, timeoutMs, 'state')
        misses = 0
      } catch (error) {
        if (!(error instanceof StoreError)) throw error
        if (error.code === 'not_found')
          throw new CommandFailure(`${host} has restarted, which cancelled the compaction: try again`)
        if (++misses === missesMax) throw error
      }
    }
  } finally {
    await progress.end()
  }
  return shown
}
