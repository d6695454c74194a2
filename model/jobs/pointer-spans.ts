import { pointersFrom } from './job-pointer.ts'

/** The pointers from one key up to a time. A key is text with one character for each byte. */
interface Span {
  readonly from: string
  readonly toMs: number
}

/** What to list next. */
export interface SpanPage {
  readonly from: string
  readonly to: string
  /** Limit on the rounds of the listing. */
  readonly rounds: number
}

/** The newest part of a divided span. Each older one is as long as all the newer ones together. */
const newestMs = 15_000
/** A listing with this many rounds skips about 5,000 tombstones. */
export const pageRounds = 3

/**
 * What is left of one pass over the pointers of a time span. It goes from the oldest to the newest, until a page has only the
 * tombstones of finished jobs. The newest times then come first, so that a job waits only for those that finished after it was due.
 * @see docs/decisions/0057-jobs.md
 */
export class PointerSpans {
  /** Pages so far that had only tombstones. */
  skippedPages = 0
  readonly #endMs: number
  /** Disjoint, and in ascending order. The last one is listed next. */
  #spans: readonly Span[]
  #oldestSkipped: string | undefined

  constructor(from: string, toMs: number) {
    this.#endMs = toMs
    this.#spans = from < pointersFrom(toMs) ? [{ from, toMs }] : []
  }

  /** Undefined once the pass is complete. The page of a span that can be divided is short, since it may only show the need. */
  get next(): SpanPage | undefined {
    const span = this.#spans.at(-1)
    return span && { from: span.from, to: pointersFrom(span.toMs), rounds: this.#divided(span).length > 1 ? 1 : pageRounds }
  }

  /** Whether it has skipped a page that was older than this at its start. */
  hasSkippedOlder(ageMs: number): boolean {
    return this.#oldestSkipped !== undefined && this.#oldestSkipped < pointersFrom(this.#endMs - ageMs)
  }

  /** The page `next` was listed. @param from the first key after it; undefined if it has reached its `to` */
  advance(from: string | undefined): void {
    const { toMs } = this.#spans.at(-1)!
    this.#spans = [...this.#spans.slice(0, -1), ...(from === undefined ? [] : [{ from, toMs }])]
  }

  /** As `advance`, after a page with only tombstones. */
  skip(from: string): void {
    this.skippedPages++
    if (this.#oldestSkipped === undefined || from < this.#oldestSkipped) this.#oldestSkipped = from
    this.#spans = [...this.#spans.slice(0, -1), ...this.#divided({ from, toMs: this.#spans.at(-1)!.toMs })]
  }

  /** The rest of the pass, for a reader that goes on by itself. */
  copy(): PointerSpans {
    const copy = new PointerSpans('', this.#endMs)
    copy.#spans = this.#spans
    return copy
  }

  #divided(span: Span): Span[] {
    const middleMs = span.toMs - Math.max(newestMs, this.#endMs - span.toMs)
    const middle = pointersFrom(middleMs)
    if (middle <= span.from) return [span]
    return [
      { from: span.from, toMs: middleMs },
      { from: middle, toMs: span.toMs }
    ]
  }
}
