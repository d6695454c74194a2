import type { Command } from 'commander'
import { durationText } from '../../api/wording.ts'
import { locksListedDefault, locksListedMax } from '../../ops/locks/lock-operations.ts'
import type { LockShown, LocksShown } from '../../ops/locks/locks.ts'
import { shaped } from '../../ops/reply-shape.ts'
import type { Cluster } from '../connection/cluster.ts'
import { addAdminOptions, type AdminFlags, wholeOption, withCluster } from '../options.ts'
import type { Terminal } from '../terminal.ts'
import { jsonLine } from '../text/silent-host.ts'
import { tableOf } from '../text/table.ts'

interface Flags extends AdminFlags {
  readonly prefix?: string
  readonly limit: number
}

const timeoutMsDefault = 15_000
const limitMax = 1_000_000

export const notes = `
A TypeScript client that holds a lock is shown as MACHINE:PID:RANDOM. Users see the locks that their grants cover. Operators see
all locks, but need a grant to see who holds them.`

export function define(command: Command, terminal: Terminal): void {
  command
    .option('-p, --prefix <TEXT>', 'list only locks whose names have this prefix')
    .addOption(wholeOption('--limit <N>', 'maximum number of locks to list', 1, limitMax).default(locksListedDefault))
  addAdminOptions(command, timeoutMsDefault).action((flags: Flags) =>
    withCluster(terminal, flags, async cluster => {
      const { output, errors } = terminal
      const shown = await listed(cluster, flags)
      if (flags.json === true) return output.write(jsonLine(cluster, shown))
      const rows = shown.locks.map(lock => [
        lock.name,
        lock.holder ?? '(needs a grant)',
        durationText(lock.expires_in_ms / 1_000)
      ])
      await output.write(rows.length === 0 ? 'no locks\n' : await tableOf(output, ['LOCK', 'HOLDER', 'EXPIRES IN'], rows))
      if (shown.more) await errors.write('there may be more locks: use --prefix, or a higher --limit\n')
    })
  )
}

async function listed(cluster: Cluster, { prefix, limit, timeout }: Flags): Promise<LocksShown> {
  const locks: LockShown[] = []
  for (let next = {}; ; ) {
    const request = { prefix, limit: Math.min(limit - locks.length, locksListedMax), ...next }
    const { cursor, ...page } = shaped<LocksShown>(await cluster.admin('locks', request, timeout), 'locks', 'locks')
    locks.push(...page.locks)
    if (cursor === undefined || locks.length >= limit) return { ...page, locks }
    next = { cursor }
  }
}
