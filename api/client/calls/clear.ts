import { clearStepMsMax } from '../../../actors/repair/erasure/clearer-protocol.ts'
import { wait } from '../../../bus/real-time.ts'
import { isTemporary } from '../../../model/fault.ts'
import { backoffMs } from '../../../model/backoff.ts'
import { keyOf } from '../../../model/key.ts'
import { abortable, checkAbort, signalOf } from '../../requests/abort.ts'
import { badRequest, StoreError } from '../../requests/errors.ts'
import type { KeyOrder } from './key-order.ts'
import { bad, checkNames, timeoutOf } from '../operation-options.ts'

export interface Cleared {
  /** Number of keys that were deleted. */
  readonly deleted: number
}

export interface DropOptions {
  /** Called after each step, at least every few seconds. */
  readonly onProgress?: ((soFar: Cleared) => void) | undefined
  /** Time for each step; default 6 s. The work as a whole has no limit. */
  readonly timeoutMs?: number | undefined
  /** Stops the work after the step in progress. Keys that were deleted stay so. */
  readonly signal?: AbortSignal | undefined
}

export interface ClearOptions extends DropOptions {
  /** Only keys that begin with this text or these bytes; if it is left out, all keys. */
  readonly prefix?: string | Uint8Array
}

type Ask = (name: string, request: Readonly<Record<string, unknown>>, timeoutMs: number) => Promise<unknown>
/** Waits for the client's earlier calls on the keys. */
type Earlier = () => Promise<void>

export const stepMsDefault = clearStepMsMax + 2_000
/** Most requests for one step, which is idempotent. The pause doubles after each. */
const attemptsMax = 5
const retryPauseMs = 100
const dropNames = ['onProgress', 'timeoutMs', 'signal']

/** Deletes the keys of a bucket that have a prefix. @throws {StoreError} */
export async function clearKeys(admin: Ask, bucket: string, options: ClearOptions, order?: KeyOrder): Promise<Cleared> {
  checkNames(options, ['prefix', ...dropNames])
  // A variable that is undefined by mistake must not delete the whole bucket.
  const prefix = 'prefix' in options ? options.prefix : ''
  if (typeof prefix !== 'string' && !(prefix instanceof Uint8Array))
    throw bad('prefix', prefix, 'a string or bytes; leave it out to delete all keys')
  const named = typeof prefix === 'string' ? { prefix } : { prefix_base64: Buffer.from(prefix).toString('base64') }
  const run = (earlier?: Earlier) => stepwise(admin, 'clear', { bucket, ...named }, options, earlier)
  return order?.runOnPrefix(keyOf(bucket, Buffer.from(prefix)), run) ?? run()
}

/** Deletes the keys and the properties of a bucket. @throws {StoreError} */
export async function dropBucket(admin: Ask, bucket: string, options: DropOptions, order?: KeyOrder): Promise<Cleared> {
  checkNames(options, dropNames)
  const run = (earlier?: Earlier) => stepwise(admin, 'bucket-drop', { bucket }, options, earlier)
  return order?.runOnPrefix(keyOf(bucket, Buffer.alloc(0)), run) ?? run()
}

async function stepwise(
  admin: Ask,
  name: string,
  request: object,
  { onProgress, timeoutMs, signal }: DropOptions,
  earlier: Earlier | undefined
): Promise<Cleared> {
  if (onProgress !== undefined && typeof onProgress !== 'function') throw badRequest('onProgress must be a function')
  checkAbort(signalOf({ signal }), 'refused')
  const stepMs = timeoutOf(timeoutMs, stepMsDefault)
  if (earlier !== undefined) await abortable({ signal }, earlier, () => false)
  for (let cursor = '', attempt = 1; ; ) {
    checkAbort(signal, 'indeterminate')
    let reply: Cleared & { readonly cursor: string | null }
    try {
      reply = (await admin(name, { ...request, cursor }, stepMs)) as typeof reply
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      if (error.code === 'not_found') throw badRequest('some hosts run a release that cannot clear keys: upgrade all hosts first')
      // A fault with an outcome comes from a host that has already tried again.
      if (!isTemporary(error.code) || error.fault.outcome !== undefined || attempt === attemptsMax) throw error
      await wait(backoffMs(attempt++, retryPauseMs, stepMs, Math.random()))
      continue
    }
    const soFar = { deleted: reply.deleted }
    onProgress?.(soFar)
    if (reply.cursor === null) return soFar
    cursor = reply.cursor
    attempt = 1
  }
}
