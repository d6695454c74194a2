import { limits } from '../../model/limits.ts'
import type { LogFields } from '../../runtime/log.ts'

/** The fields of a log line as a JSON object. Values that JSON cannot represent become strings. */
export function jsonOfFields(fields: LogFields): string {
  try {
    return JSON.stringify(fields)
  } catch {
    return JSON.stringify(Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, plainOf(value)])))
  }
}

/** Fits JSON fields within the limits for a line kept in memory. Truncates or drops long values, and sets the field `cut`. */
export function keptFields(json: string): string {
  if (json.length <= limits.logFieldCharactersMax) return json
  const kept: Record<string, unknown> = { cut: true }
  let characters = 0
  for (const [name, value] of Object.entries(JSON.parse(json) as Record<string, unknown>)) {
    const text = typeof value === 'string' ? value : JSON.stringify(value)
    const isLong = text.length > limits.logFieldCharactersMax
    const size = name.length + Math.min(text.length, limits.logFieldCharactersMax)
    if (characters + size > limits.logFieldsCharactersMax) continue
    characters += size
    kept[name] = isLong ? cutText(text, limits.logFieldCharactersMax) : value
  }
  return JSON.stringify(kept)
}

export function cutText(text: string, charactersMax: number): string {
  return text.length > charactersMax ? `${text.slice(0, charactersMax)}…` : text
}

function plainOf(value: unknown): unknown {
  try {
    return JSON.stringify(value) === undefined ? undefined : value
  } catch {
    return String(value)
  }
}
