import { limits } from '../../model/limits.ts'
import { isAtLeast } from '../../model/log/log-level.ts'
import type { LinesFound, LogLine, LogQuery } from '../../model/log/log-line.ts'

/** The latest log lines of a host, limited by `logLinesMax` and `logCharactersMax`. */
export class RecentLines {
  readonly #lines: LogLine[] = []
  #characters = 0

  add(line: LogLine): void {
    this.#lines.push(line)
    this.#characters += sizeOf(line)
    while (this.#lines.length > limits.logLinesMax || this.#characters > limits.logCharactersMax)
      this.#characters -= sizeOf(this.#lines.shift()!)
  }

  /** @param nowMs milliseconds since 1970 */
  find({ oldestMs, newestMs, level, part, text, linesMax }: LogQuery, nowMs: number): LinesFound {
    const wanted = text.toLowerCase()
    const found: LogLine[] = []
    let characters = 0
    for (let at = this.#lines.length - 1; at >= 0; at--) {
      const line = this.#lines[at]!
      const ageMs = nowMs - line.atMs
      // The clock may have been set back, so older lines may follow newer ones.
      if (ageMs > oldestMs || ageMs < newestMs || !isAtLeast(line.level, level)) continue
      if (part !== '' && line.part !== part) continue
      if (wanted !== '' && !contains(line, wanted)) continue
      characters += sizeOf(line)
      if (found.length >= linesMax || characters > limits.logFoundCharactersMax) return { lines: found.reverse(), hasMore: true }
      found.push(line)
    }
    return { lines: found.reverse(), hasMore: false }
  }
}

function contains({ text, request, fields }: LogLine, wanted: string): boolean {
  return `${text}\n${request ?? ''}\n${fields}`.toLowerCase().includes(wanted)
}

function sizeOf({ text, fields }: LogLine): number {
  return text.length + fields.length
}
