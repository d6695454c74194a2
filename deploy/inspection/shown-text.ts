import { type Key, keyText } from '../../model/key.ts'

/** Formats a string from an actor's state for display. Keys get their usual form, `bucket/key`. */
export function shownText(text: string): string {
  return text.includes('\0') ? keyText(text as Key) : text
}
