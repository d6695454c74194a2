// What a test may need beyond Node. Each `unless…` tries an ability, and returns the reason to skip, or false. The user id does not
// tell: in a container, root may not mount.
import { spawnSync } from 'node:child_process'
import { accessSync, constants, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'

type Skip = string | false

const trials = new Map<string, Skip>()

/** The first folder on PATH that has the program. */
export function folderOf(program: string): string | undefined {
  return (process.env['PATH'] ?? '').split(delimiter).find(folder => {
    try {
      accessSync(join(folder, program), constants.X_OK)
      return true
    } catch {
      return false
    }
  })
}

export function unless(...programs: string[]): Skip {
  const missing = programs.find(program => folderOf(program) === undefined)
  return missing !== undefined && `${missing} is not on PATH`
}

/** Debian installs it in /usr/sbin, which only root has on PATH. */
export const haproxy = join(folderOf('haproxy') ?? '/usr/sbin', 'haproxy')

export function unlessHaproxy(): Skip {
  return unless('openssl') || unlessAbleTo('run haproxy', `'${haproxy}' -v`)
}

export function unlessMounting(): Skip {
  return unlessAbleTo('mount a tmpfs', 'mkdir disk && mount -t tmpfs -o size=1m tmpfs disk && umount -l disk')
}

export function unlessPowerCuts(): Skip {
  return unlessMounting() || unless('python3', 'mkfs.ext4') || unlessAbleTo('use a loop device', 'test -w "$(losetup -f)"')
}

export function unlessChangingOwners(): Skip {
  return unlessAbleTo('give a file to another user', 'touch file && chown 4242:4242 file')
}

/** Words for `env`, after which a program is bound by the permissions of files, even as root. */
export const boundByPermissions = process.getuid?.() === 0 ? ['setpriv', '--bounding-set=-dac_override', '--inh-caps=-all'] : []

export function unlessBoundByPermissions(): Skip {
  return unlessAbleTo(
    'give up its right to write everywhere',
    `mkdir -m 500 shut && env ${boundByPermissions.join(' ')} sh -c '! mkdir shut/in'`
  )
}

/** Runs the script once for each process, in an empty folder. */
function unlessAbleTo(action: string, script: string): Skip {
  let skip = trials.get(action)
  if (skip === undefined) {
    const cwd = mkdtempSync(join(tmpdir(), 'carillon-trial-'))
    skip = spawnSync('sh', ['-c', script], { cwd, stdio: 'ignore' }).status !== 0 && `this process cannot ${action}`
    rmSync(cwd, { recursive: true })
    trials.set(action, skip)
  }
  return skip
}
