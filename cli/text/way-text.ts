import { printable } from '../../api/wording.ts'
import type { Way } from '../../ops/findings/finding.ts'
import { wrapped } from './wrapping.ts'

/** A command keeps one line to itself, however long it is, so that it can be copied. */
export function wayLines(ways: readonly Way[], width: number): string[] {
  return ways.flatMap(({ text, commands }) => [
    ...wrapped(printable(`→ ${text}${commands.length === 0 ? '' : ':'}`), width),
    ...commands.map(command => `    ${printable(command)}`)
  ])
}
