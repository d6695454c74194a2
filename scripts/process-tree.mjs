import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { setTimeout as wait } from 'node:timers/promises'

const settleMs = 2_000
const graceMs = 2_000
const pollMs = 50
const ticksPerSecond = 100
const hasProc = existsSync('/proc/self/environ')

/**
 * Finds processes that a test file started and that still run two seconds after it ended. It recognizes them by a mark in their
 * environment, which child processes inherit, or by their process group.
 * @param tree.group the process group of the test file
 * @param tree.mark a word in the CARILLON_TEST_MARK of all its processes
 */
export async function strayProcesses(tree) {
  const deadline = performance.now() + settleMs
  for (;;) {
    const found = list(tree)
    if (found.length === 0 || performance.now() > deadline) return found
    await wait(pollMs)
  }
}

/** Stops all processes of the tree with SIGTERM, and kills those that still run two seconds later. */
export async function endTree(tree) {
  signalTree(tree, 'SIGTERM')
  const deadline = performance.now() + graceMs
  while (performance.now() < deadline && list(tree).length > 0) await wait(pollMs)
  signalTree(tree, 'SIGKILL')
}

export function signalTree(tree, signal) {
  send(-tree.group, signal)
  for (const { pid } of list(tree)) send(pid, signal)
}

/** Sends a signal to a process and all its descendants. On systems without /proc, only to the process itself. */
export function signalWithChildren(pid, signal) {
  const parents = new Map(allPids().map(each => [each, Number(statusOf(each)[1])]))
  const end = process => {
    for (const [child, parent] of parents) if (parent === process) end(child)
    send(process, signal)
  }
  end(pid)
}

/** CPU time of a process and of its children that have ended, in seconds; NaN if the system does not say. */
export function cpuSecondsOf(pid) {
  const [user, system, childrenUser, childrenSystem] = statusOf(pid).slice(11).map(Number)
  return (user + system + childrenUser + childrenSystem) / ticksPerSecond
}

/** Whether a thread of the tree runs, or waits for a core or a disk. True if the system does not say. */
export function isRunnable(tree) {
  return !hasProc || hasRunnableThread(tree.group) || list(tree).some(({ pid }) => hasRunnableThread(pid))
}

function hasRunnableThread(pid) {
  try {
    return readdirSync(`/proc/${pid}/task`).some(thread => ['R', 'D'].includes(statusOf(`${pid}/task/${thread}`)[0]))
  } catch {
    // The process has just ended.
    return false
  }
}

/** The fields of /proc/PID/stat after the name of the program, which may contain anything. */
function statusOf(pid) {
  const stat = read(`/proc/${pid}/stat`)
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ')
}

function allPids() {
  return hasProc ? readdirSync('/proc').map(Number).filter(Number.isInteger) : []
}

function list(tree) {
  if (!hasProc) return send(-tree.group, 0) ? [{ pid: tree.group, command: '(process group)' }] : []
  const found = []
  for (const pid of allPids()) {
    const marks = /(?:^|\0)CARILLON_TEST_MARK=([^\0]*)/.exec(read(`/proc/${pid}/environ`))?.[1]
    if (marks === undefined || !marks.split(',').includes(tree.mark)) continue
    found.push({ pid, command: read(`/proc/${pid}/cmdline`).replaceAll('\0', ' ').trim() })
  }
  return found
}

function send(pid, signal) {
  try {
    return process.kill(pid, signal)
  } catch (error) {
    return error.code === 'EPERM'
  }
}

/** Returns '' if the process has just exited, belongs to another user, or is a zombie. */
function read(path) {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}
