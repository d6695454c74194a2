/**
 * Pretty-prints JSON text, one member per line. Only whitespace between tokens changes. This preserves the order of members,
 * duplicate names, and numbers that do not fit in a double.
 * @param text valid JSON
 */
export function spreadJson(text: string): string {
  let out = ''
  let depth = 0
  const line = (): string => `\n${'  '.repeat(depth)}`
  const tokens = tokensOf(text)
  for (const [index, token] of tokens.entries()) {
    if (token === '{' || token === '[') {
      depth++
      const next = tokens[index + 1]
      out += next === '}' || next === ']' ? token : token + line()
    } else if (token === '}' || token === ']') {
      depth--
      const before = tokens[index - 1]
      out += before === '{' || before === '[' ? token : line() + token
    } else if (token === ',') out += token + line()
    else out += token === ':' ? ': ' : token
  }
  return out
}

/** Removes all whitespace between tokens. @param text valid JSON */
export function packJson(text: string): string {
  return tokensOf(text).join('')
}

/** The text of an object's member, with all digits of its numbers. @param text a valid JSON object */
export function memberJson(text: string, name: string): string | undefined {
  const tokens = tokensOf(text)
  let [depth, start] = [0, 0]
  for (const [index, token] of tokens.entries()) {
    if (depth === 1 && start > 0 && (token === ',' || token === '}')) return tokens.slice(start, index).join('')
    if (depth === 1 && token === ':' && JSON.parse(tokens[index - 1]!) === name) start = index + 1
    if (token === '{' || token === '[') depth++
    if (token === '}' || token === ']') depth--
  }
  return undefined
}

export function jsonFault(text: string): string | undefined {
  try {
    JSON.parse(text)
    return undefined
  } catch (error) {
    return error instanceof Error ? error.message : String(error)
  }
}

function tokensOf(text: string): readonly string[] {
  return text.match(/"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s{}[\],:"]+/g) ?? []
}
