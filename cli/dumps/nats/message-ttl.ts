const unitsMs: Readonly<Record<string, number>> = {
  h: 3_600_000,
  m: 60_000,
  s: 1_000,
  ms: 1,
  us: 0.001,
  µs: 0.001,
  ns: 0.000_001
}
/** No valid duration exceeds 64 characters. Without this limit, matching its parts could take minutes. */
const ttlHeader = /^Nats-TTL: *(\S{1,64})(?!\S)/im
const part = /(\d+(?:\.\d*)?|\.\d+)(ms|us|µs|ns|h|m|s)/g

/**
 * Time to live in the headers of a message, in milliseconds. The header holds seconds, or a duration such as `1h30m`.
 * @returns Infinity for `never`; undefined if the message has no time to live of its own
 */
export function messageTtlMs(headers: string): number | undefined {
  const text = ttlHeader.exec(headers)?.[1]
  if (text === undefined) return undefined
  if (text.toLowerCase() === 'never') return Infinity
  if (/^\d+$/.test(text)) return Number(text) * 1_000
  const parts = [...text.matchAll(part)]
  if (parts.map(([all]) => all).join('') !== text) return undefined
  return parts.reduce((sum, [, count, unit]) => sum + Number(count) * unitsMs[unit!]!, 0)
}
