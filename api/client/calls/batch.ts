import type { AppliedValue, ApplyOptions, ValueOperation } from './apply-operation.ts'
import { badRequest, type StoreError } from '../../requests/errors.ts'
import type { Found, Stored } from '../values/found.ts'
import {
  checkNames,
  optionNames,
  type PutOptions,
  type ReadOptions,
  type SetOptions,
  type TouchOptions,
  type WriteOptions
} from '../operation-options.ts'
import type { StoreKey } from '../values/store-key.ts'

/** A key with the options of its operation, which stand beside it or under `options`. */
type KeyWith<O> = O & { readonly key: StoreKey; readonly options?: O }

export type Operation<T> =
  | ({ readonly op: 'get' } & KeyWith<ReadOptions>)
  | ({ readonly op: 'put' | 'create'; readonly value: T } & KeyWith<PutOptions>)
  | ({ readonly op: 'set'; readonly value: T } & KeyWith<SetOptions>)
  | ({ readonly op: 'touch'; readonly ttl: number } & KeyWith<TouchOptions>)
  | ({ readonly op: 'delete' } & KeyWith<WriteOptions>)
  | ({ readonly op: 'apply'; readonly operation: ValueOperation } & KeyWith<ApplyOptions>)

/** Options for all operations of a batch that take them. An operation's own come first. */
export type BatchOptions = ReadOptions & ApplyOptions

/** For each operation: the member with its argument, and the names of its options. */
const membersByOp: ReadonlyMap<string, { readonly argument?: string; readonly names: readonly string[] }> = new Map([
  ['get', { names: optionNames.get }],
  ['put', { argument: 'value', names: optionNames.put }],
  ['create', { argument: 'value', names: optionNames.put }],
  ['set', { argument: 'value', names: optionNames.set }],
  ['touch', { argument: 'ttl', names: optionNames.touch }],
  ['delete', { names: optionNames.delete }],
  ['apply', { argument: 'operation', names: optionNames.apply }]
])

/** Outcome of one operation of a batch. */
export type Outcome<T> =
  | { readonly op: 'get'; readonly ok: true; readonly found: Found<T> | undefined }
  | { readonly op: 'put' | 'create' | 'set' | 'delete'; readonly ok: true; readonly stored: Stored }
  | { readonly op: 'touch'; readonly ok: true; readonly existed: boolean }
  | { readonly op: 'apply'; readonly ok: true; readonly stored: Stored; readonly value: T }
  | { readonly op: Operation<T>['op']; readonly ok: false; readonly error: StoreError }

/** What `getMany` found under one of its keys. */
export type KeyOutcome<T, K extends StoreKey = StoreKey> =
  | { readonly key: K; readonly ok: true; readonly found: Found<T> | undefined }
  | { readonly key: K; readonly ok: false; readonly error: StoreError }

/** The operations of a bucket on single keys. */
interface SingleOperations<T> {
  get(key: StoreKey, options?: ReadOptions): Promise<Found<T> | undefined>
  put(key: StoreKey, value: T, options?: PutOptions): Promise<Stored>
  create(key: StoreKey, value: T, options?: PutOptions): Promise<Stored>
  set(key: StoreKey, value: T, options?: SetOptions): Promise<Stored>
  touch(key: StoreKey, seconds: number, options?: TouchOptions): Promise<boolean>
  delete(key: StoreKey, options?: WriteOptions): Promise<Stored>
}

type Apply = (key: StoreKey, operation: ValueOperation, options: ApplyOptions | undefined) => Promise<AppliedValue>

/** Runs one operation. It never rejects: a failure is an outcome, too. */
export async function carryOut<T>(
  bucket: SingleOperations<T>,
  apply: Apply,
  operation: Operation<T>,
  shared: BatchOptions | undefined
): Promise<Outcome<T>> {
  const { op } = operation
  try {
    const options = optionsOf(operation, shared)
    switch (op) {
      case 'get':
        return { op, ok: true, found: await bucket.get(operation.key, options) }
      case 'put':
        return { op, ok: true, stored: await bucket.put(operation.key, operation.value, options) }
      case 'create':
        return { op, ok: true, stored: await bucket.create(operation.key, operation.value, options) }
      case 'set':
        return { op, ok: true, stored: await bucket.set(operation.key, operation.value, options) }
      case 'touch':
        return { op, ok: true, existed: await bucket.touch(operation.key, operation.ttl, options) }
      case 'delete':
        return { op, ok: true, stored: await bucket.delete(operation.key, options) }
      default: {
        const { stored, value } = await apply(operation.key, operation.operation, options)
        return { op, ok: true, stored, value: value as T }
      }
    }
  } catch (error) {
    return { op, ok: false, error: error as StoreError }
  }
}

/** @throws {BadRequest} the batch as a whole is not valid */
export function checkBatch(operations: unknown, shared: BatchOptions | undefined): void {
  if (!Array.isArray(operations) || operations.some(each => typeof each !== 'object' || each === null))
    throw badRequest('the "operations" argument is not an array of objects: pass one such as [{ op: "get", key: "alice" }]')
  if (shared !== undefined) checkNames(shared, [...new Set([...optionNames.get, ...optionNames.apply])])
}

/** Collects the options of an operation. The operation itself refuses those that it does not take. @throws {BadRequest} */
function optionsOf(operation: Operation<unknown>, shared: BatchOptions | undefined): object | undefined {
  const members = membersByOp.get(operation.op)
  if (members === undefined)
    throw badRequest(`op is ${JSON.stringify(operation.op)}: expected ${[...membersByOp.keys()].join(', ')}`)
  const { argument, names } = members
  let options: Readonly<Record<string, unknown>> | undefined = operation.options as Record<string, unknown> | undefined
  if (options !== undefined) checkNames(options, names)
  for (const [name, value] of Object.entries(operation)) {
    if (name === 'op' || name === 'key' || name === 'options' || name === argument || value === undefined) continue
    if ((options?.[name] ?? value) !== value)
      throw badRequest(`${name} has different values in the operation and in its options: set it in one place`)
    options = { ...options, [name]: value }
  }
  for (const [name, value] of Object.entries(shared ?? {}))
    if (names.includes(name) && options?.[name] === undefined) options = { ...options, [name]: value }
  return options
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
