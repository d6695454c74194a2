import { InvalidArgumentError, Option } from 'commander'

const scales: Readonly<Record<string, number>> = Object.freeze({
  '': 1,
  k: 1e3,
  K: 1e3,
  M: 1e6,
  G: 1e9,
  T: 1e12,
  P: 1e15,
  Ki: 2 ** 10,
  Mi: 2 ** 20,
  Gi: 2 ** 30,
  Ti: 2 ** 40
})

export type QuantityUnit = 'count' | 'bytes' | 'network' | 'share'

const examples: Readonly<Record<QuantityUnit, string>> = Object.freeze({
  count: '250000, 250k or 10M',
  bytes: '16GB or 512MiB',
  network: '1Gbit (per second) or 125MB',
  share: '0.3 or 30%'
})

/**
 * Parses a number with its scale, as people write it: `10M`, `16GB`, `512MiB`, `1Gbit`, `30%`.
 * @returns a count, bytes, bytes per second, or a share
 * @throws {InvalidArgumentError} with an example of the format
 */
export function quantityOf(text: string, unit: QuantityUnit): number {
  const [, digits, rest] = /^([0-9]{1,18}(?:\.[0-9]{1,9})?)([A-Za-z%]{0,5})$/.exec(text.trim()) ?? []
  const value = digits === undefined || rest === undefined ? undefined : scaled(Number(digits), rest, unit)
  if (value === undefined) throw new InvalidArgumentError(`Write it as ${examples[unit]}.`)
  // In binary, 4.1 × 1,000,000 is not a whole number.
  return Number.isInteger(value) ? value : Number(value.toPrecision(15))
}

function scaled(value: number, rest: string, unit: QuantityUnit): number | undefined {
  if (unit === 'share') return rest === '' ? value : rest === '%' ? value / 100 : undefined
  const suffix = unit === 'count' ? '' : unit === 'network' && rest.endsWith('bit') ? 'bit' : rest.endsWith('B') ? 'B' : ''
  const scale = scales[rest.slice(0, rest.length - suffix.length)]
  if (scale === undefined) return undefined
  return (value * scale) / (suffix === 'bit' ? 8 : 1)
}

/** @param text a valid quantity @returns how it is read, as the end of a sentence, if its author may have meant something else */
export function doubtAbout(text: string, unit: QuantityUnit): string | undefined {
  if (unit === 'network' && !/(?:bit|B)$/.test(text)) return `is read as bytes per second: write ${text}bit or ${text}B`
  if (unit === 'share' && Number(text) > 1) {
    const percent = Number((100 * Number(text)).toPrecision(15))
    return `is read as ${percent} %: write ${text}% or ${percent}%`
  }
  return undefined
}

/** An option that takes a quantity within bounds. */
export function quantityOption(flags: string, description: string, unit: QuantityUnit, least: number, most: number): Option {
  return new Option(flags, description).argParser(text => {
    const value = quantityOf(text, unit)
    if (value >= least && value <= most) return value
    throw new InvalidArgumentError(`Expected ${least} to ${most}.${unit === 'count' ? '' : ` Write it as ${examples[unit]}.`}`)
  })
}
