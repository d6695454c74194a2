import type { Command } from 'commander'
import { percentOf } from '../../api/wording.ts'
import { matesOf } from '../../model/ring/mates.ts'
import type { RingShown } from '../../ops/cluster/cluster.ts'
import { matesShown, matesText, placementText } from '../../ops/cluster/mates-text.ts'
import { describeRing } from '../connection/cluster-shapes.ts'
import { withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { jsonLine } from '../text/silent-host.ts'
import { tableOf } from '../text/table.ts'

interface Flags extends AdminFlags {
  readonly all?: boolean
}

export function define(command: Command, terminal: Terminal): void {
  command.option('-a, --all', 'print the preference list of every partition instead of each host’s share')
  addAdminOptions(command).action((flags: Flags) =>
    withCluster(terminal, flags, async cluster => {
      const ring = await describeRing(cluster, flags.timeout)
      if (flags.json === true) {
        await terminal.output.write(jsonLine(cluster, { ...ring, mates: Object.fromEntries(matesOf(ring.owners)) }))
      } else {
        const { epoch, partitions, replicas } = ring
        const head = `epoch ${epoch}, ${partitions} partitions, ${replicas} replicas each, placement ${placementText(ring)}\n\n`
        await terminal.output.write(
          head + (await (flags.all === true ? preferenceTable(terminal, ring) : shareTable(terminal, ring)))
        )
      }
    })
  )
}

function preferenceTable({ output }: Terminal, { owners }: RingShown): Promise<string> {
  return tableOf(
    // Programs read one line for each partition.
    output.columns === 0 ? { ...output, columns: Number.POSITIVE_INFINITY } : output,
    ['PARTITION', 'PREFERENCE LIST'],
    owners.map((preference, partition) => [partition, preference.join(' ')])
  )
}

function shareTable({ output }: Terminal, { owners }: RingShown): Promise<string> {
  const shares = new Map<string, { replicas: number; first: number }>()
  let total = 0
  for (const preference of owners) {
    for (const [place, host] of preference.entries()) {
      const share = shares.get(host) ?? { replicas: 0, first: 0 }
      share.replicas += 1
      if (place === 0) share.first += 1
      shares.set(host, share)
      total += 1
    }
  }
  const mates = matesOf(owners)
  const rows = [...shares]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([host, { replicas, first }]) => [
      host,
      replicas,
      percentOf(replicas / total),
      first,
      percentOf(first / owners.length),
      matesText(matesShown(mates.get(host)))
    ])
  return tableOf(output, ['HOST', 'REPLICAS', 'SHARE', 'FIRST', 'FIRST %', 'SHARES DATA WITH'], rows)
}
