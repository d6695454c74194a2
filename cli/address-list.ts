import { InvalidArgumentError } from 'commander'

const namesMax = 64

/** Parses a comma-separated list of host names and IP addresses. */
export function addressesOf(text: string): readonly string[] {
  const names = text
    .split(',')
    .map(name => name.trim())
    .filter(name => name !== '')
  const isValid = names.every(name => /^(?:\*\.)?[0-9A-Za-z](?:[0-9A-Za-z.:-]{0,251}[0-9A-Za-z])?$|^::1$/.test(name))
  if (!isValid || names.length === 0 || names.length > namesMax)
    throw new InvalidArgumentError(`Expected 1 to ${namesMax} host names or IP addresses, separated by commas.`)
  return [...new Set(names)]
}
