import type { Command } from 'commander'
import { limits } from '../../model/limits.ts'
import type { SlowShown } from '../../ops/slow/slow.ts'
import { askAdmin } from '../connection/cluster-shapes.ts'
import { refuseUnused, wholeOption, withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import { CommandFailure, type Terminal } from '../terminal.ts'
import { jsonLine } from '../text/silent-host.ts'
import { requestText, slowTable } from '../text/slow-text.ts'

interface Flags extends AdminFlags {
  readonly host?: string
  readonly slowest?: boolean
  readonly limit: number
}

const limitDefault = 20

export const notes = `
Hosts record requests that took longer than the slowRequestMs setting, and requests that failed because of a timeout, too few
replicas or a disk problem. Each data thread keeps the latest 64 slow requests, the latest 32 failed ones, and the 16 slowest of
the last hour, until its process exits. Gets that a client sends directly to the replicas, without a coordinator, are not
recorded. --json prints the reply of /api/v1/slow.`

/** Slow and failed requests, or the steps of a single one. */
export function define(command: Command, terminal: Terminal): void {
  command
    .argument('[ID]', 'print the steps of the request with this ID, as shown in the list or in an error')
    .option('--host <NAME>', 'show only requests that this host coordinated')
    .option('--slowest', 'list the slowest requests of the last hour first (default: the latest first)')
    .addOption(wholeOption('--limit <N>', 'maximum number of requests', 1, limits.slowRequestsListedMax).default(limitDefault))
  addAdminOptions(command).action((id: string | undefined, flags: Flags) => {
    if (id !== undefined) refuseUnused(command, ['--slowest'], 'with an ID')
    return withCluster(terminal, flags, async cluster => {
      const { host, slowest, limit, timeout, json } = flags
      const question = { host, order: slowest === true ? 'slowest' : 'latest', limit, id } as const
      const shown = await askAdmin(cluster, 'slow', question, timeout, 'requests')
      if (json === true) await terminal.output.write(jsonLine(cluster, shown))
      else if (id === undefined) await terminal.output.write(await slowTable(terminal, shown))
      else for (const request of shown.requests) await terminal.output.write(await requestText(terminal, request))
      if (id !== undefined && shown.requests.length === 0) throw new CommandFailure(unknownText(id, shown))
    })
  })
}

function unknownText(id: string, { hosts }: SlowShown): string {
  const silent = hosts.filter(({ reached }) => !reached).map(({ host }) => host)
  const others = silent.length === 0 ? '' : `, and ${silent.join(', ')} did not answer`
  return `no host has a record of request ${JSON.stringify(id.slice(0, 64))}${others}: fast requests are not recorded, and old records are replaced by newer ones`
}
