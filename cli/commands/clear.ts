import type { Command } from 'commander'
import { type Cleared, clearKeys, type DropOptions, stepMsDefault } from '../../api/client/calls/clear.ts'
import { counted } from '../../api/wording.ts'
import type { Cluster } from '../connection/cluster.ts'
import { interruptible } from '../interruption.ts'
import { addAdminOptions, type AdminFlags, bucketOption, withCluster } from '../options.ts'
import { CommandFailure, type Terminal } from '../terminal.ts'
import { startProgress } from '../text/progress.ts'

interface Flags extends AdminFlags {
  readonly bucket: string
  readonly prefix: string
}

export const notes = `
--timeout applies to each step, not to the whole operation. If the exit status is 1, some keys may remain, so run the command
again. --json prints {bucket, deleted}.`

export function define(command: Command, terminal: Terminal): void {
  command.addOption(bucketOption()).requiredOption('-p, --prefix <TEXT>', 'delete the keys with this prefix; "" for all keys')
  addAdminOptions(command, stepMsDefault).action(({ bucket, prefix, ...flags }: Flags) =>
    deleteKeys(terminal, flags, bucket, (admin, options) => clearKeys(admin, bucket, { prefix, ...options }))
  )
}

/** Runs a clear or a drop, and shows its progress and result. */
export function deleteKeys(
  terminal: Terminal,
  flags: AdminFlags,
  bucket: string,
  work: (admin: Cluster['admin'], options: DropOptions) => Promise<Cleared>
): Promise<void> {
  return withCluster(terminal, flags, cluster =>
    interruptible(terminal, async signal => {
      let deleted = 0
      const text = (): string => `${counted(deleted, 'key')} deleted`
      const progress = await startProgress(terminal, bucket, 0, () => ({ doneUnits: deleted, text: text() }))
      try {
        await work(cluster.admin.bind(cluster), {
          signal,
          timeoutMs: flags.timeout,
          onProgress: soFar => (deleted = soFar.deleted)
        })
      } catch (error) {
        throw signal.aborted ? new CommandFailure(`interrupted with ${text()}: run the command again to delete the rest`) : error
      } finally {
        await progress.end()
      }
      await terminal.output.write(`${flags.json === true ? JSON.stringify({ bucket, deleted }) : text()}\n`)
    })
  )
}
