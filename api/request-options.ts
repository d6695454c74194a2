import type { QuorumOptions } from '../actors/coordinator/coordinator-protocol.ts'
import {
  expectedOf,
  fits,
  noOptions,
  optionsBySide,
  optionsFrom,
  type OptionType,
  type OptionValue,
  timeoutOption,
  ttlFromText,
  ttlOption,
  ttlSecondsFrom
} from '../actors/coordinator/option-table.ts'
import { fault, isFault, type Fault } from '../model/fault.ts'
import { unixTimeHint } from '../model/unix-time.ts'

export type StoreOperation = 'get' | 'put' | 'delete'

const shownCharactersMax = 64

const typesByName: ReadonlyMap<string, OptionType> = new Map(
  [...optionsBySide.read, ...optionsBySide.write, timeoutOption].map(({ name, type }) => [name, type])
)

/** The names that `OptionsReader` takes. */
export const textOptionNames: readonly string[] = [...typesByName.keys(), ttlOption.name]

/**
 * Reads the options of a request, one text at a time. All doors use the same names: as query parameters over HTTP, and as
 * `Carillon-` headers over NATS. An invalid option becomes a fault with the parameter, its value and what was expected.
 */
export class OptionsReader {
  #given: Map<string, OptionValue> | undefined = undefined
  /** Milliseconds; 0 if the request sets none. */
  timeoutMs = 0
  /** As in `PutRequest`; 0 if the request sets none and the bucket decides. */
  ttlSeconds = 0

  /**
   * @param name in lower case, without the door's prefix
   * @param shownAs name as the user wrote it
   * @returns whether the name is a known option; a fault if its value is invalid
   */
  take(name: string, value: string, shownAs: string): boolean | Fault {
    if (name === ttlOption.name) {
      this.ttlSeconds = ttlSecondsFrom(ttlFromText(value)) ?? 0
      return this.ttlSeconds !== 0 || badParameter(shownAs, value, ttlOption.expected + unixTimeHint(value))
    }
    const type = typesByName.get(name)
    if (type === undefined) return false
    const parsed = parse(type, value, shownAs)
    if (isFault(parsed)) return parsed
    if (name === timeoutOption.name) this.timeoutMs = parsed as number
    else (this.#given ??= new Map()).set(name, parsed)
    return true
  }

  /** @returns a fault if the request has a time to live, but stores no value that could expire */
  ttlFault(operation: StoreOperation): Fault | undefined {
    if (operation === 'put' || this.ttlSeconds === 0) return undefined
    return fault('bad_request', `a ttl has no effect on a ${operation}: remove the ttl, or send it with a put`)
  }

  /** Options for the coordinator. Those of reads and of writes may be given together, so that one set fits all operations. */
  optionsOf(operation: StoreOperation): QuorumOptions {
    const given = this.#given
    return given === undefined ? noOptions : optionsFrom(operation === 'get' ? 'read' : 'write', ({ name }) => given.get(name))
  }
}

function parse(type: OptionType, text: string, shownAs: string): OptionValue | Fault {
  let value: OptionValue = text
  if (type.kind === 'whole' && /^\d{1,10}$/.test(text)) value = Number(text)
  else if (type.kind === 'flag' && (text === 'true' || text === 'false')) value = text === 'true'
  return fits(type, value) ? value : badParameter(shownAs, text, expectedOf(type))
}

/** @returns the number, or a fault with the parameter, its value and what was expected */
export function wholeNumber(shownAs: string, value: string, min: number, max: number, unit = ''): number | Fault {
  const number = /^\d{1,10}$/.test(value) ? Number(value) : Number.NaN
  return number >= min && number <= max
    ? number
    : badParameter(shownAs, value, `a whole number ${unit === '' ? '' : `of ${unit}`}from ${min} to ${max}`)
}

export function oneOf<T extends string>(shownAs: string, value: string, allowed: readonly T[]): T | Fault {
  return (allowed as readonly string[]).includes(value) ? (value as T) : badParameter(shownAs, value, allowed.join(', '))
}

export function badParameter(shownAs: string, value: string, allowed: string): Fault {
  return fault('bad_request', `${shownAs} is ${JSON.stringify(value.slice(0, shownCharactersMax))}: expected ${allowed}`)
}
