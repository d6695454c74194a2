import { spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { constants, setPriority } from 'node:os'
import { setTimeout as wait } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { root } from './build.mjs'
import { cpuSecondsOf, endTree, isRunnable, signalTree, strayProcesses } from './process-tree.mjs'
import { fileEnd, TapTally } from './tap-tally.mjs'

const sharedProgram = fileURLToPath(new URL('./shared-test-process.mjs', import.meta.url))
/** A new shared process starts after this many files, which limits its memory. */
const filesMax = 40
/** How long a shared process may take to exit after its last file. */
const exitSecondsMax = 10
/** A background file is limited by its CPU time and its idle time. In any case it is killed after this many times as long on the clock. */
const backgroundSlowness = 20
const cpuPollMs = 500
/** The timers of an idle process may add one tick of CPU time between two polls. */
const idleCpuSecondsMax = 0.015
/** At a time limit, tap prints what it was waiting for. A process that hangs completely is killed this much later. */
const overtimeMs = 2_000
const drainMs = 1_000
const running = new Set()
let nextMark = 0
let hasForeground = true

/**
 * Runs test files one after another. Most share a process, since a short file would spend most of its time on loading modules.
 * @param next returns the next file, or undefined if there is none
 * @param completed gets the result of each file, and of a shared process that failed after its files passed
 */
export async function runFiles(next, completed, { env, isInBackground }) {
  const slowness = isInBackground ? backgroundSlowness : 1
  let shared
  const endShared = async () => {
    const counts = await shared.end(exitSecondsMax * slowness)
    if (counts !== undefined) completed({ name: `the process of ${shared.files[0]} to ${shared.files.at(-1)}`, ...counts })
    shared = undefined
  }
  for (let file = next(); file !== undefined; file = next()) {
    const startedMs = performance.now()
    const seconds = file.seconds * (file.background ? backgroundSlowness : 1)
    if (!file.ownProcess) shared ??= new TestProcess([sharedProgram, fileEnd], { ...env, TAP_TIMEOUT: '0' }, isInBackground)
    const runner = file.ownProcess
      ? new TestProcess([file.path], { ...env, TAP_TIMEOUT: String(seconds) }, isInBackground)
      : shared
    const cpuSecondsMax = file.background ? file.seconds : Number.POSITIVE_INFINITY
    const counts = await runner.withinCpu(cpuSecondsMax, () =>
      file.ownProcess ? runner.runToExit(seconds) : runner.runFile(file, seconds)
    )
    completed({ name: file.name, background: file.background, ...counts, seconds: (performance.now() - startedMs) / 1000 })
    if (file.ownProcess) continue
    if (counts.failed > 0) shared = undefined
    else if (shared.files.length >= filesMax) await endShared()
  }
  if (shared !== undefined) await endShared()
}

/** Only background files are left. They get a normal share, or other programs on the machine could starve them. */
export function stopYielding() {
  hasForeground = false
  for (const { group } of running) setShare(group, constants.priority.PRIORITY_NORMAL)
}

export function killTests() {
  for (const tree of running) signalTree(tree, 'SIGKILL')
}

/** A process in a group of its own. It fails if it exceeds a time limit or leaves processes behind; all of them are killed then. */
class TestProcess {
  files = []
  #tally = new TapTally()
  #child
  #tree
  #exit
  #problem

  constructor(args, env, isInBackground) {
    const mark = `${process.pid}-${++nextMark}-${Date.now().toString(36)}`
    const marks = [process.env.CARILLON_TEST_MARK, mark].filter(Boolean).join(',')
    this.#child = spawn(process.execPath, ['--enable-source-maps', ...args], {
      cwd: root,
      detached: true,
      stdio: [args[0] === sharedProgram ? 'pipe' : 'ignore', 'pipe', 'pipe'],
      env: { ...process.env, ...env, CARILLON_TEST_MARK: marks, FORCE_COLOR: '0' }
    })
    this.#tree = { group: this.#child.pid, mark }
    running.add(this.#tree)
    if (isInBackground && hasForeground) setShare(this.#child.pid, constants.priority.PRIORITY_LOW)
    this.#child.stdout.on('data', chunk => this.#tally.write(chunk))
    this.#child.stderr.setEncoding('utf8').on('data', text => this.#tally.addOutput(text))
    // The process may exit while a path is written. Its exit is reported instead.
    this.#child.stdin?.on('error', () => {})
    this.#exit = exitOf(this.#child)
  }

  /** Kills the process if `work` takes more CPU time than this, or is idle for as long. @returns the counts of `work`, with its CPU time */
  async withinCpu(secondsMax, work) {
    const before = cpuSecondsOf(this.#child.pid)
    let last = before
    // A process that has ended has no figure any more.
    const used = () => (last = cpuSecondsOf(this.#child.pid) || last) - before
    let idleMs = 0
    const timer = setInterval(() => {
      const previous = last
      if (used() > secondsMax) this.#kill(`it used over ${secondsMax} s of CPU and was killed`)
      if (!Number.isFinite(secondsMax)) return
      idleMs = last - previous > idleCpuSecondsMax || isRunnable(this.#tree) ? 0 : idleMs + cpuPollMs
      if (idleMs > secondsMax * 1000) this.#kill(`it was idle for ${secondsMax} s and was killed`)
    }, cpuPollMs)
    const counts = await work().finally(() => clearInterval(timer))
    return { ...counts, cpuSeconds: used() }
  }

  #kill(problem) {
    this.#problem = problem
    void endTree(this.#tree)
  }

  /** For a process that runs a single file. */
  async runToExit(seconds) {
    await this.#within(seconds, this.#exit)
    await this.#cleanUp()
    return this.#tally.finish(await this.#exit, this.#problem)
  }

  /** Runs one more file in a shared process. If the file fails, the process ends: a failed test may have left something open. */
  async runFile({ name, path }, seconds) {
    this.files.push(name)
    const completed = this.#tally.nextFile()
    this.#child.stdin.write(`${seconds}\t${path}\n`)
    const counts = await this.#within(seconds, Promise.race([completed, this.#exit.then(() => undefined)]))
    if (counts?.failed === 0) return counts
    await endTree(this.#tree)
    running.delete(this.#tree)
    return (
      counts ?? this.#tally.finish(await this.#exit, this.#problem ?? 'it ended the process that it shares with other test files')
    )
  }

  /** Ends a shared process. @returns undefined if it exited cleanly */
  async end(seconds) {
    this.#child.stdin.end()
    const ending = await this.#within(seconds, this.#exit, 'it did not exit after its last test: a test left something open')
    await this.#cleanUp()
    return this.#problem === undefined && ending.status === 0 ? undefined : this.#tally.finish(ending, this.#problem)
  }

  /** Awaits a promise that settles when the process exits, at the latest. */
  #within(seconds, promise, problem = `it did not end within ${seconds} s and was killed`) {
    const timer = setTimeout(() => this.#kill(problem), seconds * 1000 + overtimeMs)
    return promise.finally(() => clearTimeout(timer))
  }

  async #cleanUp() {
    const strays = await strayProcesses(this.#tree)
    if (strays.length > 0) {
      const list = strays.map(stray => `  ${stray.pid} ${stray.command}`).join('\n')
      this.#problem ??= `it left ${strays.length} process${strays.length === 1 ? '' : 'es'} behind:\n${list}`
      await endTree(this.#tree)
    }
    running.delete(this.#tree)
  }
}

/** Sets the priority of a process. Linux also weighs the group that `detached` makes, by a value of its own. */
function setShare(pid, priority) {
  for (const set of [() => setPriority(pid, priority), () => writeFileSync(`/proc/${pid}/autogroup`, String(priority))]) {
    try {
      set()
    } catch {
      // The process may have ended. Only root may raise its priority again, and other systems have no such groups.
    }
  }
}

/** Waits until a process has exited and its output was read. */
async function exitOf(child) {
  const closed = new Promise(resolve => child.on('close', resolve))
  const ending = await new Promise(resolve => {
    child.on('error', error => resolve({ status: 127, text: error.message }))
    child.on('exit', (status, signal) =>
      resolve({ status, text: status === null ? `ended by ${signal}` : `exit status ${status}` })
    )
  })
  // Processes left behind may keep the pipes open.
  await Promise.race([closed, wait(drainMs, undefined, { ref: false })])
  child.stdout.destroy()
  child.stderr.destroy()
  return ending
}
