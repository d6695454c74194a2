import { printable } from '../../api/wording.ts'
import type { Way } from '../../model/remedy.ts'
import { wrapped } from './wrapping.ts'

/** A command keeps one line to itself, however long it is, so that it can be copied. */
export function wayLines(ways: readonly Way[], width: number): string[] {
  return ways.flatMap(({ text, commands }) => [
    ...wrapped(printable(`${text}${commands.length === 0 ? '' : ':'}`), width - 2).map(
      (row, at) => `${at === 0 ? '→' : ' '} ${row}`
    ),
    ...commands.map(command => `    ${printable(command)}`)
  ])
}
