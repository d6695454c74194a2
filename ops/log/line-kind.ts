/** Strings and numbers of a JSON text. */
const tokens = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g
const times = /^"\d{4}-\d\d-\d\dT[\d:.]+Z"$/
/** Randomly generated ids. */
const ids = /^"(?=[^"]*\d)[0-9a-f-]{16,}"$/
const digits = /\d+/g

/**
 * A signature shared by lines that differ only in their figures. Names, such as those of hosts, actors and keys, are part of it.
 * Numbers, times and random ids are not, whether they appear as values or within sentences.
 * @param fields a JSON object
 */
export function lineKind(level: string, text: string, fields: string): string {
  const names = fields.replace(tokens, token => {
    if (!token.startsWith('"')) return '0'
    if (/\s/.test(token)) return token.replace(digits, '0')
    return times.test(token) || ids.test(token) ? '""' : token
  })
  return `${level} ${text.replace(digits, '0')} ${names}`
}
