import type { SpanContext } from '@opentelemetry/api'
import { hash32 } from '../../model/hash.ts'
import { hexWord } from '../../model/hex-word.ts'
import type { Random } from '../random.ts'

const pattern = /^([0-9a-f]{2})-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})(-.*)?$/
/** The only trace flag that is passed on. It means that the trace's spans are recorded. */
const sampledFlag = 1

/**
 * @returns undefined if the text is invalid, in which case it is ignored
 * @see https://www.w3.org/TR/trace-context/#traceparent-header
 */
export function parseTraceparent(text: string): SpanContext | undefined {
  const match = pattern.exec(text)
  if (match === null) return undefined
  const [, version, traceId, spanId, flags, more] = match as unknown as [
    string,
    string,
    string,
    string,
    string,
    string | undefined
  ]
  if (version === 'ff' || (version === '00' && more !== undefined)) return undefined
  if (/^0+$/.test(traceId) || /^0+$/.test(spanId)) return undefined
  return { traceId, spanId, traceFlags: Number.parseInt(flags, 16) & sampledFlag, isRemote: true }
}

export function traceparentOf({ traceId, spanId, traceFlags }: SpanContext): string {
  return `00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, '0')}`
}

/** @param traceparent must be valid */
export function traceIdOf(traceparent: string): string {
  return traceparent.slice(3, 35)
}

export function isSampled({ traceFlags }: SpanContext): boolean {
  return (traceFlags & sampledFlag) !== 0
}

/** Starts a new trace, or a new span under `parent`. */
export function newSpanContext(random: Pick<Random, 'below'>, parent?: SpanContext): SpanContext {
  return {
    traceId: parent?.traceId ?? hex(random, 4),
    spanId: hex(random, 2),
    traceFlags: parent?.traceFlags ?? sampledFlag
  }
}

/**
 * A span under `parent` whose id is derived from its name, so that the id need not be stored while the span is open.
 * @param name unique under the parent
 */
export function namedSpanContext(parent: SpanContext, name: string): SpanContext {
  const bytes = Buffer.from(`${parent.spanId} ${name}`, 'latin1')
  const spanId = nonZeroId(hexWord(hash32(bytes, 0)) + hexWord(hash32(bytes, 1)))
  return { traceId: parent.traceId, spanId, traceFlags: parent.traceFlags }
}

function hex(random: Pick<Random, 'below'>, words: number): string {
  let text = ''
  for (let i = 0; i < words; i += 1) text += hexWord(random.below(0x1_0000_0000))
  return nonZeroId(text)
}

/** All zeros would be an invalid id. */
function nonZeroId(id: string): string {
  return /^0+$/.test(id) ? `${id.slice(1)}1` : id
}
