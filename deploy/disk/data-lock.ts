import { type Clock, pause } from '../../runtime/time/clock.ts'
import { DirectoryInUse, DirectoryLock, holderSilentMsMax } from '../../storage/directory/directory-lock.ts'
import { startErrorOf } from '../host-start-error.ts'

/** How long a host that was just killed may keep its lock, in milliseconds. */
const lockMsMax = 2_000
const lockPollMs = 50
const silentLockPollMs = 500

/**
 * If the holder cannot be looked up, as after a reboot, this waits until it shows a sign of life or counts as dead. Its silence is
 * timed on the monotonic clock, since the wall clock may be far behind after a power cut.
 * @throws {Error} another host keeps using the directory
 */
export async function lockData(directory: string, clock: Clock): Promise<DirectoryLock> {
  const startMs = clock.now()
  let first: { readonly touchedMs: number; readonly seenMs: number } | undefined
  for (;;) {
    const isLate = clock.now() - startMs > lockMsMax
    const staleTouchMs = first !== undefined && clock.now() - first.seenMs >= holderSilentMsMax ? first.touchedMs : undefined
    try {
      return DirectoryLock.take(directory, staleTouchMs)
    } catch (error) {
      const touchedMs = error instanceof DirectoryInUse ? error.touchedMs : undefined
      if (touchedMs !== undefined) first ??= { touchedMs, seenMs: clock.now() }
      const isSilent = touchedMs !== undefined && touchedMs === first?.touchedMs
      if (isLate && !isSilent) throw error instanceof DirectoryInUse ? startErrorOf('data_in_use', error) : error
      await pause(clock, isLate ? silentLockPollMs : lockPollMs)
    }
  }
}
