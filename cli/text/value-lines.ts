import { printable } from '../../api/wording.ts'

/** Formats a JSON value as indented `name: value` lines, without quotes, brackets or commas. */
export function valueLines(value: unknown, indent = ''): string[] {
  if (typeof value !== 'object' || value === null) return [`${indent}${textOf(value)}`]
  const members = Array.isArray(value) ? value.map(item => ['-', item] as const) : Object.entries(value)
  return members.flatMap(([name, member]: readonly [string, unknown]) => {
    const label = `${indent}${name === '-' ? '-' : `${printable(name)}:`}`
    if (typeof member !== 'object' || member === null) return [`${label} ${textOf(member)}`]
    return Object.keys(member).length === 0 ? [`${label} none`] : [label, ...valueLines(member, `${indent}  `)]
  })
}

function textOf(value: unknown): string {
  return printable(String(value)).replaceAll('\n', ' ')
}
