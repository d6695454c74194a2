// Text for people, shared by the command line, the console and the hosts. It runs in a browser, too.

/** Makes untrusted text, such as a key or an error, safe for a screen: control characters are escaped. */
export function printable(text: string): string {
  return text.replaceAll(
    /[\u0000-\u0008\u000b-\u001f\u007f-\u009f]/g,
    character => `\\x${character.charCodeAt(0).toString(16).padStart(2, '0')}`
  )
}

const byteScales = {
  binary: { step: 1024, units: ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'] },
  decimal: { step: 1000, units: ['B', 'KB', 'MB', 'GB', 'TB', 'PB'] }
}

/**
 * An amount of data for people: `512 B`, `1.5 MiB`. An MB is always 1,000² bytes, and a MiB 1,024².
 * @param scale `decimal` is for estimates of hardware, which is sold in such units. They have three digits: `500 GB`, `5.21 GB`
 */
export function bytesText(bytes: number, scale: keyof typeof byteScales = 'binary'): string {
  const { step, units } = byteScales[scale]
  let amount = scale === 'decimal' ? Number(bytes.toPrecision(3)) : bytes
  let unit = 0
  while (amount >= step ** (unit + 1) && unit < units.length - 1) unit++
  amount /= step ** unit
  return `${unit === 0 || scale === 'decimal' ? amount : amount.toFixed(1)} ${units[unit]}`
}

/** A number with its noun: `1 record`, `3 records`. */
export function counted(count: number, noun: string, plural = `${noun}s`): string {
  return `${count} ${count === 1 ? noun : plural}`
}

/** `a`, `a and b`, `a, b and c`; with more than `most` names, the list ends in a count such as `3 others`. */
export function listed(names: readonly string[], most = 4): string {
  const shown = names.length > most ? [...names.slice(0, most - 1), `${names.length - most + 1} others`] : names
  return shown.length < 2 ? (shown[0] ?? '') : `${shown.slice(0, -1).join(', ')} and ${shown.at(-1)}`
}

/** Truncates text to the given number of columns. */
export function truncated(text: string, columns: number): string {
  return text.length <= columns ? text : `${text.slice(0, Math.max(1, columns - 1))}…`
}

/** A share from 0 to 1: `12.5 %`. */
export function percentOf(share: number): string {
  return `${(100 * share).toFixed(1)} %`
}

const spans = [
  ['second', 1],
  ['minute', 60],
  ['hour', 3_600],
  ['day', 86_400]
] as const

/** A duration in its largest unit of which there are at least two: `90 minutes`, `3 days`. */
export function durationText(seconds: number): string {
  const [noun, length] = spans.findLast(([, each]) => seconds >= 2 * each) ?? spans[0]
  return counted(Math.floor(Math.max(0, seconds) / length), noun)
}
