import { setFlagsFromString } from 'node:v8'
import { getEnvironmentData, isMainThread, setEnvironmentData, type Worker } from 'node:worker_threads'

/**
 * Keeps Node 20 from aborting the whole process when a thread ends.
 *
 * Node discards a thread's task queue before V8 stops compiling for that thread. If the compiler then finds that a garbage
 * collection is due, it posts a task to that queue, and an assertion in `NodePlatform::ForIsolate` fails. These tasks are
 * therefore switched off while a thread ends. Meanwhile, the other threads collect garbage as they allocate.
 */
const isNeeded = Number.parseInt(process.versions.v8, 10) < 12

/** The threads that are ending. V8's flags are process-wide, so this set is global too, and no supervisor owns it. */
const ending = new Set<object>()
let guardsProcessExit = false

/** The same threads as a number, shared with the workers: they may end threads of their own. */
const countKey = 'carillon.ending-threads'
const count = (getEnvironmentData(countKey) as Int32Array | undefined) ?? new Int32Array(new SharedArrayBuffer(4))
setEnvironmentData(countKey, count)

function begin(thread: object): void {
  if (ending.has(thread)) return
  ending.add(thread)
  if (Atomics.add(count, 0, 1) === 0 && isNeeded) setFlagsFromString('--no-incremental-marking-task')
}

function finish(thread: object): void {
  if (ending.delete(thread) && Atomics.sub(count, 0, 1) === 1 && isNeeded) setFlagsFromString('--incremental-marking-task')
}

/** Guards the process until this thread has exited. Call it before the thread begins to end. Idempotent. */
export function guardExit(thread: Worker): void {
  const hasExited = thread.threadId === -1
  if (hasExited || ending.has(thread)) return
  begin(thread)
  thread.once('exit', () => finish(thread))
}

/** Guards the exits of those threads that `end` removes from a pool. */
export function guardExitsOf<T>(pool: { readonly threads: readonly Worker[] }, end: () => T): T {
  const before = pool.threads
  begin(pool)
  try {
    return end()
  } finally {
    const remaining = new Set(pool.threads)
    for (const thread of before) if (!remaining.has(thread)) guardExit(thread)
    finish(pool)
  }
}

/** Guards the exit of the process, which terminates all threads that still run. Idempotent. */
export function guardProcessExit(): void {
  if (!isNeeded || !isMainThread || guardsProcessExit) return
  guardsProcessExit = true
  process.once('exit', () => begin(process))
}

/** Like `thread.terminate()`, but guarded. */
export async function terminateThread(thread: Worker): Promise<void> {
  guardExit(thread)
  await thread.terminate()
}
