import type { AppliedValue, ApplyOptions, ValueOperation } from './apply-operation.ts'
import { badRequest, type StoreError } from './errors.ts'
import type { Found, Stored } from './found.ts'
import type { PutOptions, ReadOptions, WriteOptions } from './operation-options.ts'
import type { StoreKey } from './store-key.ts'

export type Operation<T> =
  | { readonly op: 'get'; readonly key: StoreKey; readonly options?: ReadOptions }
  | { readonly op: 'put' | 'create'; readonly key: StoreKey; readonly value: T; readonly options?: PutOptions }
  | { readonly op: 'delete'; readonly key: StoreKey; readonly options?: WriteOptions }
  | { readonly op: 'apply'; readonly key: StoreKey; readonly operation: ValueOperation; readonly options?: ApplyOptions }

/** Outcome of one operation of a batch. */
export type Outcome<T> =
  | { readonly op: 'get'; readonly ok: true; readonly found: Found<T> | undefined }
  | { readonly op: 'put' | 'create' | 'delete'; readonly ok: true; readonly stored: Stored }
  | { readonly op: 'apply'; readonly ok: true; readonly stored: Stored; readonly value: T }
  | { readonly op: Operation<T>['op']; readonly ok: false; readonly error: StoreError }

/** What `getMany` found under one of its keys. */
export type KeyOutcome<T> =
  | { readonly key: StoreKey; readonly ok: true; readonly found: Found<T> | undefined }
  | { readonly key: StoreKey; readonly ok: false; readonly error: StoreError }

/** The operations of a bucket on single keys. */
interface SingleOperations<T> {
  get(key: StoreKey, options?: ReadOptions): Promise<Found<T> | undefined>
  put(key: StoreKey, value: T, options?: PutOptions): Promise<Stored>
  create(key: StoreKey, value: T, options?: PutOptions): Promise<Stored>
  delete(key: StoreKey, options?: WriteOptions): Promise<Stored>
}

type Apply = (key: StoreKey, operation: ValueOperation, options: ApplyOptions | undefined) => Promise<AppliedValue>

/** Runs one operation. It never rejects: a failure is an outcome, too. */
export async function carryOut<T>(bucket: SingleOperations<T>, apply: Apply, operation: Operation<T>): Promise<Outcome<T>> {
  const { op } = operation
  try {
    switch (op) {
      case 'get':
        return { op, ok: true, found: await bucket.get(operation.key, operation.options) }
      case 'put':
        return { op, ok: true, stored: await bucket.put(operation.key, operation.value, operation.options) }
      case 'create':
        return { op, ok: true, stored: await bucket.create(operation.key, operation.value, operation.options) }
      case 'delete':
        return { op, ok: true, stored: await bucket.delete(operation.key, operation.options) }
      case 'apply': {
        const { stored, value } = await apply(operation.key, operation.operation, operation.options)
        return { op, ok: true, stored, value: value as T }
      }
      default:
        throw badRequest(`op is ${JSON.stringify(op)}: expected get, put, create, delete, apply`)
    }
  } catch (error) {
    return { op, ok: false, error: error as StoreError }
  }
}

/**
 * Starts the work on all items in one turn, so that their requests are sent together. Beyond `inFlightMax` items, each further
 * item waits for an earlier one to finish.
 * @returns the results in the order of the items
 */
export async function together<I, R>(items: readonly I[], inFlightMax: number, work: (item: I) => Promise<R>): Promise<R[]> {
  const results = new Array<R>(items.length)
  let next = 0
  const worker = async () => {
    for (let index = next++; index < items.length; index = next++) results[index] = await work(items[index]!)
  }
  await Promise.all(Array.from({ length: Math.min(inFlightMax, items.length) }, worker))
  return results
}
