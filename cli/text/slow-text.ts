import { printable } from '../../api/wording.ts'
import type { SlowRequestShown, SlowShown, SpanShown } from '../../ops/slow/slow.ts'
import { longestStep, noteOf, stepText } from '../../ops/slow/slow-words.ts'
import { painted, type Terminal } from '../terminal.ts'
import { keyLine } from '../../api/key-text.ts'
import { tableOf } from './table.ts'
import { labelled } from './wrapping.ts'

/** Maximum key length in the table. The view of a single request shows the full key. */
const keyCharactersMax = 20
const barCharacters = 20

const doors: Readonly<Record<SlowRequestShown['door'], string>> = Object.freeze({
  http: 'HTTP',
  nats: 'NATS',
  client: 'a TypeScript client',
  host: 'another datacenter'
})

/** A table of slow requests, followed by the hosts that did not answer. */
export async function slowTable({ output, clock }: Terminal, { requests, hosts }: SlowShown): Promise<string> {
  const rows = requests.map(request => {
    const { id, at, operation, ms, code } = request
    const key = keyLine(keyOf(request))
    const step = longestStep(request)
    return [
      id,
      agoText(clock.wallMs() - Date.parse(at)),
      operation,
      key.length > keyCharactersMax ? `${key.slice(0, keyCharactersMax)}…` : key,
      Math.round(ms),
      [...(code === null ? [] : [code]), ...(step === undefined ? [] : [stepText(step)])].join(', ')
    ]
  })
  const paint = (cell: string, column: number): string => (column === 0 ? painted(output, 'cyan', cell) : cell)
  const table = rows.length === 0 ? '' : await tableOf(output, ['ID', 'AGO', 'OP', 'KEY', 'MS', 'WAITED FOR'], rows, paint)
  const silent = hosts.filter(({ reached }) => !reached).map(({ host }) => host)
  const named = silent.length === 0 ? '' : `${labelled(output, '', `No answer from ${printable(silent.join(', '))}.`)}\n`
  return `${rows.length === 0 ? `${emptyText(hosts)}\n` : table}${named === '' || rows.length === 0 ? '' : '\n'}${named}`
}

function emptyText(hosts: SlowShown['hosts']): string {
  const times = [...new Set(hosts.flatMap(({ slow_request_ms: ms }) => ms ?? []))].sort((one, other) => one - other)
  if (times.length === 0) return 'No host reported its slow requests.'
  if (times.at(-1) === 0) return 'The hosts do not record slow requests, because slowRequestMs is 0.'
  return `No request has failed or taken at least ${times.join(' or ')} ms.`
}

/** The steps of one request, with a bar for each. */
export async function requestText({ output }: Terminal, request: SlowRequestShown): Promise<string> {
  const { id, at, operation, bucket, ms, code, detail, host, door, door_host: doorHost, spans } = request
  const result = code === null ? 'succeeded' : painted(output, 'red', 'failed')
  const from = `${doors[door]}${doorHost === null || doorHost === host ? '' : ` at ${doorHost}`}`
  const lines = [
    `${operation} ${keyLine(keyOf(request))} of bucket ${bucket} ${result} after ${Math.round(ms)} ms`,
    `${id}, at ${at}, coordinated by ${printable(host)} for ${from}`,
    ...(code === null ? [] : [`${code}: ${printable(detail)}`])
  ]
  const totalMs = Math.max(ms, ...spans.map(span => span.start_ms + (span.ms ?? 0)))
  const rows = spans.map(span => [
    stepText(span),
    span.start_ms.toFixed(1),
    span.ms === null ? '–' : span.ms.toFixed(1),
    barOf(span, totalMs),
    noteOf(span)
  ])
  const table = await tableOf(
    output,
    ['STEP', 'START MS', 'MS', `0 TO ${Math.round(totalMs)} MS`.padEnd(barCharacters), 'NOTE'],
    rows
  )
  return `${lines.map(line => labelled(output, '', line)).join('\n')}\n\n${table}`
}

function barOf({ start_ms: startMs, ms }: SpanShown, totalMs: number): string {
  const at = (time: number): number => Math.round((time / Math.max(totalMs, 0.01)) * barCharacters)
  const from = Math.min(at(startMs), barCharacters - 1)
  const to = ms === null ? barCharacters : Math.max(from + 1, at(startMs + ms))
  return `${'·'.repeat(from)}${(ms === null ? '░' : '█').repeat(to - from)}${'·'.repeat(barCharacters - to)}`
}

function keyOf({ key, key_base64: encoded }: SlowRequestShown): Uint8Array {
  return encoded === undefined ? Buffer.from(key ?? '', 'utf8') : Buffer.from(encoded, 'base64')
}

function agoText(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000))
  if (seconds < 100) return `${seconds} s`
  return seconds < 6_000 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3_600)} h`
}
