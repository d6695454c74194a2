import type { SlowRequestShown, SpanShown } from './slow.ts'

const steps: Readonly<Record<SpanShown['step'], (host: string) => string>> = Object.freeze({
  door: (host: string) => (host === 'client' ? 'client' : `interface of ${host}`),
  queue: (host: string) => `queue of ${host}`,
  turn: (host: string) => `shared read on ${host}`,
  read: (host: string) => `read on ${host}`,
  write: (host: string) => `write on ${host}`,
  flush: (host: string) => `disk of ${host}`,
  datacenter: (dc: string) => `datacenter ${dc}`
})

/** A step in a few words: `disk of host-1`. */
export function stepText({ step, host }: SpanShown): string {
  return steps[step](host)
}

/** Additional remarks on a step; '' if there are none. */
export function noteOf({ role, hedge, trouble, ms }: SpanShown): string {
  const notes = [
    role === 'fallback' || role === 'joining' ? role : '',
    hedge ? 'asked because others were slow' : '',
    trouble === '' && ms === null ? 'no answer' : trouble
  ]
  return notes.filter(note => note !== '').join(', ')
}

/**
 * The step that a request waited for: the longest one before the reply. If the request failed, a step that failed or got no
 * answer takes precedence. @returns undefined if it had no steps
 */
export function longestStep({ ms, code, spans }: Pick<SlowRequestShown, 'ms' | 'code' | 'spans'>): SpanShown | undefined {
  const endOf = (span: SpanShown): number => (span.ms === null ? Number.POSITIVE_INFINITY : span.start_ms + span.ms)
  const unanswered = spans.filter(span => span.trouble !== '' || endOf(span) > ms)
  // Times are rounded.
  const before = spans.filter(span => endOf(span) <= ms + 0.1)
  const lengthOf = (span: SpanShown): number => Math.min(endOf(span), ms) - span.start_ms
  const longest = (some: readonly SpanShown[]) => some.toSorted((one, other) => lengthOf(other) - lengthOf(one))[0]
  return (code === null ? undefined : longest(unanswered)) ?? longest(before) ?? longest(spans)
}
