import { printable } from '../../api/wording.ts'

/** Line width when the output is not a terminal. */
const columnsDefault = 80

/** @param columns width of the terminal; 0 if the output is not a terminal */
export function widthOf({ columns }: { readonly columns: number }): number {
  return columns === 0 ? columnsDefault : columns
}

const noBreakSpace = '\u00a0'

/**
 * Wraps text between words, into lines of at most `width` characters. A longer word, such as a path, gets its own line.
 * @returns at least one line
 */
export function wrapped(text: string, width: number): string[] {
  const lines: string[] = []
  let line = ''
  for (const word of text.split(' ')) {
    if (line !== '' && line.length + 1 + word.length > width) {
      lines.push(line)
      line = word
    } else line = line === '' ? word : `${line} ${word}`
  }
  return [...lines, line].map(separated)
}

/** Keeps the words of a text on one line: `wrapped` breaks only at ordinary spaces. */
export function joined(text: string): string {
  return text.replaceAll(' ', noBreakSpace)
}

/** The reverse of `joined`. */
export function separated(text: string): string {
  return text.replaceAll(noBreakSpace, ' ')
}

/** Puts text after a label, and wraps it with a hanging indent. @param label already padded with spaces */
export function labelled(sink: { readonly columns: number }, label: string, text: string): string {
  return `${label}${wrapped(text, widthOf(sink) - label.length).join(`\n${' '.repeat(label.length)}`)}`
}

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
