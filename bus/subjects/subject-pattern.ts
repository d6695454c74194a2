/** Whether a subject with wildcards, given as tokens, matches one without. */
export function covers(pattern: readonly string[], subject: string): boolean {
  let at = 0
  for (const token of pattern) {
    if (at > subject.length) return false
    if (token === '>') return true
    const end = token === '*' ? tokenEnd(subject, at) : at + token.length
    if (token !== '*' && !(subject.startsWith(token, at) && (end === subject.length || subject[end] === '.'))) return false
    at = end + 1
  }
  return at > subject.length
}

/** Where the token ends that starts at an index. */
export function tokenEnd(subject: string, start: number): number {
  const dot = subject.indexOf('.', start)
  return dot < 0 ? subject.length : dot
}

/** Whether a subject with wildcards can match one that starts with these tokens. */
export function meets(pattern: readonly string[], tokens: readonly string[]): boolean {
  for (const [index, token] of tokens.entries()) {
    const own = pattern[index]
    if (own === '>') return true
    if (own !== '*' && own !== token) return false
  }
  return true
}
