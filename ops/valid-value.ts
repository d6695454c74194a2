import { type Fault, isFault } from '../model/fault.ts'
import { errorOf } from '../api/client/errors.ts'

/** @throws {StoreError} the argument is a fault */
export function valid<T extends string | number>(value: T | Fault): T {
  if (isFault(value)) throw errorOf(value)
  return value
}
