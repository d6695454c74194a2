import { randomUUID } from 'node:crypto'
import { linkSync, mkdirSync, renameSync, rmSync, statSync, unlinkSync, utimesSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { readIfThere } from './optional-file.mjs'
import { SetUpError } from './set-up-error.mjs'

const heartbeatMs = 2_000
/** A lock without a heartbeat for this long is abandoned, even if another process now has the same pid. */
const staleMs = 60_000
const waitMsMax = 20 * 60_000
const pollMs = 100

/**
 * Runs `work` while holding the lock file `path`. Takes over the lock of a dead process.
 * @throws {SetUpError} if another process holds the lock for more than 20 minutes
 */
export async function exclusively(path, work) {
  mkdirSync(dirname(path), { recursive: true })
  const me = `${process.pid} ${randomUUID()}\n`
  const deadline = Date.now() + waitMsMax
  for (let isReported = false; !take(path, me); ) {
    const holder = holderOf(path)
    if (holder === undefined) continue
    if (!holder.alive) {
      evict(path, holder.text)
      continue
    }
    if (!isReported) console.log(`Another setup (process ${holder.pid}) is running in this folder: waiting for it to finish.`)
    isReported = true
    if (Date.now() > deadline) {
      throw new SetUpError(
        `Process ${holder.pid} has held ${path} for 20 minutes: stop it, or remove that file if the process is not a Carillon setup, and try again.`
      )
    }
    await wait(pollMs)
  }
  const heartbeat = setInterval(() => touch(path, me), heartbeatMs)
  const release = () => {
    if (readIfThere(path) === me) rmSync(path, { force: true })
  }
  const onSignal = signal => {
    release()
    process.exit(signal === 'SIGINT' ? 130 : 143)
  }
  process.once('SIGINT', onSignal).once('SIGTERM', onSignal)
  try {
    return await work()
  } finally {
    clearInterval(heartbeat)
    process.off('SIGINT', onSignal).off('SIGTERM', onSignal)
    release()
  }
}

/** Creates the lock file atomically with its content, by writing a draft and linking it. */
function take(path, me) {
  const draft = `${path}.${me.trim().replace(' ', '.')}`
  writeFileSync(draft, me)
  try {
    linkSync(draft, path)
    return true
  } catch (error) {
    if (error.code !== 'EEXIST') throw error
    return false
  } finally {
    unlinkSync(draft)
  }
}

function holderOf(path) {
  const text = readIfThere(path)
  if (text === undefined) return undefined
  const pid = Number.parseInt(text, 10)
  let ageMs
  try {
    // After a power cut the clock may be behind, and another process may have the holder's id.
    ageMs = Math.abs(Date.now() - statSync(path).mtimeMs)
  } catch {
    return undefined
  }
  return { text, pid, alive: ageMs < staleMs && isAlive(pid) }
}

/** Removes the lock of a dead process. Puts it back if another process has taken the lock in the meantime. */
function evict(path, text) {
  const aside = `${path}.stale.${process.pid}`
  try {
    renameSync(path, aside)
    if (readIfThere(aside) !== text) linkSync(aside, path)
  } catch (error) {
    if (error.code !== 'ENOENT' && error.code !== 'EEXIST') throw error
  }
  rmSync(aside, { force: true })
}

function isAlive(pid) {
  if (!Number.isInteger(pid) || pid <= 0) return false
  try {
    process.kill(pid, 0)
    return true
  } catch (error) {
    return error.code === 'EPERM'
  }
}

function touch(path, me) {
  if (readIfThere(path) !== me) return
  const now = new Date()
  utimesSync(path, now, now)
}
