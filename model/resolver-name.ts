import { type Fault, fault } from './fault.ts'

const pattern = /^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$/

/** Validates the name of a merge function. Applications register these names, and buckets refer to them. */
export function resolverNameFault(name: unknown): Fault | undefined {
  if (typeof name === 'string' && pattern.test(name)) return undefined
  const shown = JSON.stringify(name)?.slice(0, 80)
  return fault(
    'bad_request',
    `${shown} is not a name for a merge function: use 1 to 64 of A-Z a-z 0-9 _ . -, beginning with a letter or digit`
  )
}
