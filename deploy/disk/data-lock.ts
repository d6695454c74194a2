import { setTimeout as wait } from 'node:timers/promises'
import { systemClock } from '../../runtime/system-clock.ts'
import { DirectoryLock } from '../../storage/directory-lock.ts'

/** How long a host that was just killed may keep its lock, in milliseconds. */
const lockMsMax = 2_000
const lockPollMs = 50

/** @throws {Error} another host keeps using the directory */
export async function lockData(directory: string): Promise<DirectoryLock> {
  const deadlineMs = systemClock.now() + lockMsMax
  for (;;) {
    try {
      return DirectoryLock.take(directory)
    } catch (error) {
      if (systemClock.now() > deadlineMs) throw error
      await wait(lockPollMs)
    }
  }
}
