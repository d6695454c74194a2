import type { Command } from 'commander'
import type { OwedKeysPage } from '../../ops/cluster/replication.ts'
import type { Cluster } from '../connection/cluster.ts'
import { askAdmin } from '../connection/cluster-shapes.ts'
import { withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { jsonLine } from '../text/silent-host.ts'
import { tableOf } from '../text/table.ts'

interface Flags extends AdminFlags {
  readonly keys?: string
}

const keysPerPage = 1_000

export const notes = `
A count of 0 means that no writes are missing. If more writes may be missing than the hosts have tracked, the table says so, and
--json adds the member doubt.

--json prints {pairs: [{from, to, keys, oldest_seconds}], hosts: [{host, dc, reached, created, delivered, superseded,
pending}]}, or with --keys a line {host, bucket, key_base64, seconds} for each key.`

/** Prints what each datacenter still owes the others. With `--keys DC` it prints each write that DC lacks, one per line. */
export function define(command: Command, terminal: Terminal): void {
  command.option('--keys <DC>', 'list every key whose latest write this datacenter lacks, and the host that will send it')
  addAdminOptions(command).action((flags: Flags) =>
    withCluster(terminal, flags, cluster =>
      flags.keys === undefined ? show(terminal, flags, cluster) : list(terminal, flags, flags.keys, cluster)
    )
  )
}

async function show({ output }: Terminal, flags: Flags, cluster: Cluster): Promise<void> {
  const shown = await askAdmin(cluster, 'replication', {}, flags.timeout, 'pairs')
  if (flags.json === true) return output.write(jsonLine(cluster, shown))
  if (shown.pairs.length === 0) return output.write('There is only one datacenter: nothing is replicated.\n')
  const rows = shown.pairs.map(({ from, to, keys, oldest_seconds: oldest, doubt }) => [
    from,
    to,
    doubt === undefined ? keys : keys === 0 ? 'unknown' : `${keys} or more`,
    oldest === null ? '–' : `${oldest} s`
  ])
  await output.write(await tableOf(output, ['FROM', 'TO', 'KEYS MISSING', 'OLDEST'], rows))
  for (const { from, to, doubt } of shown.pairs) if (doubt !== undefined) await output.write(`From ${from} to ${to}: ${doubt}.\n`)
}

/** Prints one key per line, as pages arrive. */
async function list({ output }: Terminal, flags: Flags, to: string, cluster: Cluster): Promise<void> {
  let cursor: string | null = ''
  while (cursor !== null) {
    const page: OwedKeysPage = await askAdmin(
      cluster,
      'replication-keys',
      { to, cursor, limit: `${keysPerPage}` },
      flags.timeout,
      'keys'
    )
    for (const owed of page.keys) {
      const key = JSON.stringify(Buffer.from(owed.key_base64, 'base64').toString())
      await output.write(
        flags.json === true ? `${JSON.stringify(owed)}\n` : `${owed.bucket}/${key} from ${owed.host}, ${owed.seconds} s\n`
      )
    }
    cursor = page.cursor
  }
}
