import type { Command } from 'commander'
import { wholeList } from '../../api/client/admin/whole-list.ts'
import type { AdminReply } from '../../ops/operations.ts'
import { withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { jsonLine } from '../text/silent-host.ts'
import { tableOf } from '../text/table.ts'

const timeoutMsDefault = 10_000

export const notes = `
Each key is counted once, regardless of its number of replicas. Most figures come from stored counters, but buckets with expiring
values may have to be scanned. Hosts cache the result for ten seconds.`

export function define(command: Command, terminal: Terminal): void {
  addAdminOptions(command, timeoutMsDefault).action((flags: AdminFlags) =>
    withCluster(terminal, flags, async cluster => {
      const reply = await wholeList('buckets', { sizes: true }, request => cluster.admin('buckets', request, flags.timeout))
      const shown = reply as AdminReply<'buckets'>
      if (flags.json === true) return terminal.output.write(jsonLine(cluster, shown))
      const { buckets, sizes = [], coverage = 1 } = shown
      const sizeOf = new Map(sizes.map(size => [size.bucket, size]))
      const configured = new Set(buckets)
      const names = [...new Set([...sizeOf.keys(), ...buckets])].sort()
      const rows = names.map(name => {
        const { keys = 0, bytes = 0 } = sizeOf.get(name) ?? {}
        return [name, keys, bytes, configured.has(name) ? 'yes' : '']
      })
      await terminal.output.write(await tableOf(terminal.output, ['BUCKET', 'KEYS', 'BYTES', 'OWN PROPERTIES'], rows))
      if (coverage < 1)
        await terminal.errors.write(
          `only ${Math.floor(coverage * 100)} % of the partitions were counted in time, so the sizes shown are too low\n`
        )
    })
  )
}
