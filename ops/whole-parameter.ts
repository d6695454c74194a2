import { isFault } from '../model/fault.ts'
import { errorOf } from '../api/client/errors.ts'
import { wholeNumber } from '../api/request-options.ts'

/**
 * Parses a whole number from user input, or returns the default if there is no input.
 * @throws {StoreError} it is not a number from min to max
 */
export function wholeParameter(name: string, text: string | undefined, defaultValue: number, min: number, max: number): number {
  if (text === undefined) return defaultValue
  const value = wholeNumber(name, text, min, max)
  if (isFault(value)) throw errorOf(value)
  return value
}
