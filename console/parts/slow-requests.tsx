import { listed } from '../../api/wording.ts'
import type { SlowRequestShown, SlowShown, SpanShown } from '../../ops/slow/slow.ts'
import { longestStep, noteOf, stepText } from '../../ops/slow/slow-words.ts'
import { encodedKeyOf, shownKey } from '../model/key-name.ts'
import { grouped, oneLine, timeText } from '../model/text.ts'
import { usePoll } from '../polling.ts'
import { hostNow } from '../requests.ts'
import { hashOfKey } from '../route.ts'
import { Card, Empty } from './card.tsx'
import { HostName } from './host-name.tsx'
import { PollNote } from './notes.tsx'

const everyMs = 5_000
const shownMax = 30

/**
 * The latest slow and failed requests. Each expands to show its steps.
 * @param host show only the requests that this host coordinated; '' for all
 */
export function SlowRequests({ host }: { readonly host: string }) {
  const poll = usePoll<SlowShown>(`api/v1/slow?limit=${shownMax}${host === '' ? '' : `&host=${encodeURIComponent(host)}`}`, {
    everyMs
  })
  const { requests = [], hosts = [] } = poll.value ?? {}
  const silent = hosts.filter(({ reached }) => !reached).map(({ host }) => oneLine(host, 64))
  return (
    <Card title="Slow and failed requests">
      <PollNote poll={poll} what="the slow requests" />
      {silent.length > 0 && <p class="failure">No answer from {listed(silent)}.</p>}
      {poll.value !== undefined && requests.length === 0 && (
        <Empty source={poll} title={`No request was slow or failed${silent.length > 0 ? ' on the hosts that answer' : ''}.`}>
          Slow and failed requests appear here, with the duration of each step.
        </Empty>
      )}
      <ul class="slow">
        {requests.map(request => (
          <li key={`${request.host} ${request.id}`}>
            <Request request={request} />
          </li>
        ))}
      </ul>
    </Card>
  )
}

function Request({ request }: { readonly request: SlowRequestShown }) {
  const { id, at, operation, bucket, ms, code, detail, host } = request
  const key = encodedKeyOf(request)
  const step = longestStep(request)
  return (
    <details>
      <summary>
        <span class={code === null ? 'took' : 'took failure'}>{grouped(ms)} ms</span>
        <span>
          {operation} {shownKey(key)}
        </span>
        <span class="muted">
          {[...(code === null ? [] : [code]), ...(step === undefined ? [] : [oneLine(stepText(step), 90)])].join(', ')}
        </span>
        <time dateTime={at}>{timeText(Date.parse(at), hostNow())}</time>
      </summary>
      {code !== null && <p>{oneLine(detail, 400)}</p>}
      <Steps request={request} />
      <p class="muted">
        <a href={hashOfKey(bucket, key)}>The key in bucket {oneLine(bucket, 64)}</a>, coordinated by <HostName name={host} />,
        request {oneLine(id, 64)}
      </p>
    </details>
  )
}

/** A bar for each step, from the arrival of the request to the end of its last step. */
function Steps({ request: { ms, spans } }: { readonly request: SlowRequestShown }) {
  const totalMs = Math.max(ms, 0.01, ...spans.map(span => span.start_ms + (span.ms ?? 0)))
  const percent = (part: number): string => `${(100 * part) / totalMs}%`
  const lengthOf = (span: SpanShown): number => span.ms ?? totalMs - span.start_ms
  return (
    <ol class="steps">
      {spans.map((span, index) => (
        <li key={index}>
          <span>
            {oneLine(stepText(span), 90)} <span class="muted">{oneLine(noteOf(span), 200)}</span>
          </span>
          <span class="number">{span.ms === null ? '–' : `${span.ms.toFixed(1)} ms`}</span>
          <span class="track">
            <span
              class={span.ms === null || span.trouble !== '' ? 'bar open' : 'bar'}
              style={{ marginLeft: `min(${percent(span.start_ms)}, calc(100% - 2px))`, width: percent(lengthOf(span)) }}
            />
          </span>
        </li>
      ))}
    </ol>
  )
}
