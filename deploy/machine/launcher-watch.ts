import { readFileSync } from 'node:fs'

type Environment = Readonly<Record<string, string | undefined>>

/** Interval at which the launcher is checked, in milliseconds. A check takes microseconds. */
const pollMs = 250
/** npm scripts that run as long as npm itself. */
const longRunningScripts: ReadonlySet<string | undefined> = new Set(['start', 'npx'])
const shells = /^(?:sh|dash|bash|ash|busybox|zsh|ksh)$/

/**
 * Watches the npm process that started this one. npm starts a command through a shell, and forwards SIGTERM only to that shell.
 * The shell ends, but the command would keep running.
 * @param ended called once, when npm or its shell has ended
 * @returns a function that stops watching
 */
export function watchLauncher(environment: Environment, ended: () => void): () => void {
  if (!longRunningScripts.has(environment['npm_lifecycle_event'])) return () => {}
  const parent = process.ppid
  const grandparent = shellParentOf(parent)
  const timer = setInterval(() => {
    // A failed read proves nothing: the process may only lack a descriptor. If the shell has ended, `ppid` changes.
    if (process.ppid === parent && (grandparent === undefined || (shellParentOf(parent) ?? grandparent) === grandparent)) return
    clearInterval(timer)
    ended()
  }, pollMs)
  timer.unref()
  return () => clearInterval(timer)
}

/** Parent of a process that is a shell; undefined if it is not a shell, or the system does not tell. */
function shellParentOf(pid: number): string | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
    const nameEnd = stat.lastIndexOf(')')
    return shells.test(stat.slice(stat.indexOf('(') + 1, nameEnd)) ? stat.slice(nameEnd + 2).split(' ')[1] : undefined
  } catch {
    return undefined
  }
}
