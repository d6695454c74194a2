import type { QuorumOptions } from '../../../actors/coordinator/coordinator-protocol.ts'
import { noOptions } from '../../../actors/coordinator/option-table.ts'
import { asRefusal } from '../../requests/errors.ts'
import type { WriteOptions } from '../operation-options.ts'
import type { Found } from '../values/found.ts'
import { byCoordinator, hasChanged, pauseMsOf, updateAttemptsDefault, type UpdatedKey } from './update.ts'

/** The quorum options are those of the delete. `consistency`, `pw` and `sloppy` also apply to the read before it. */
export type TakeOptions = Omit<WriteOptions, 'context' | 'ifMatch'>

/** Access to the key for `take`. */
export interface TakenKey<T> extends Pick<UpdatedKey<T>, 'nowMs' | 'pause' | 'random'> {
  /** Decodes the value too, so that one that cannot be read is not deleted. */
  read(options: QuorumOptions): Promise<Found<T> | undefined>
  delete(ifMatch: string): Promise<void>
}

/**
 * Reads a value, and deletes it on condition that the key has not changed meanwhile. If it has, the call starts over. If the delete
 * is indeterminate, the call fails, because another caller may get the same value.
 */
export async function take<T>(key: TakenKey<T>, { level, primaries, sloppy }: QuorumOptions): Promise<Found<T> | undefined> {
  const asked = (level ?? primaries ?? sloppy) === undefined ? noOptions : { level, primaries, sloppy }
  for (let attempts = 1; ; attempts += 1) {
    const startedMs = key.nowMs()
    const found = await key.read(attempts === 1 ? asked : { ...asked, ...byCoordinator }).catch(asRefusal)
    if (found === undefined) return undefined
    try {
      await key.delete(found.etag)
      return found
    } catch (error) {
      if (!hasChanged(error) || attempts >= updateAttemptsDefault) throw error
    }
    // The first conflict is usually with another taker, and the next read then finds nothing.
    if (attempts > 1) await key.pause(key.random() * pauseMsOf(attempts - 1, key.nowMs() - startedMs))
  }
}
