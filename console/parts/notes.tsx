import type { ComponentChildren } from 'preact'
import type { Level } from '../model/attention.ts'
import { codeParts } from '../model/code-parts.ts'
import type { Since } from '../model/host-changes.ts'
import { durationText, timeText, visible } from '../model/text.ts'
import type { Polled } from '../polling.ts'
import { hostNow } from '../requests.ts'

/** A state in one word. The colour only reinforces the word. */
export function Badge({ level, children }: { readonly level: Level | 'none'; readonly children: ComponentChildren }) {
  return <span class={`badge ${level}`}>{children}</span>
}

/** A sentence whose commands and names are set as code. */
export function WithCode({ text }: { readonly text: string }) {
  return <>{codeParts(text).map((part, at) => (at % 2 === 0 ? part : <code key={at}>{part}</code>))}</>
}

export function Remarks({ sentences }: { readonly sentences: readonly string[] }) {
  return (
    <>
      {sentences.map(text => (
        <p key={text}>
          <WithCode text={visible(text)} />
        </p>
      ))}
    </>
  )
}

export function SinceText({ since }: { readonly since: Since }) {
  const nowMs = hostNow()
  return (
    <time dateTime={new Date(since.atMs).toISOString()}>
      since {since.atLeast ? 'at least ' : ''}
      {timeText(since.atMs, nowMs)} ({durationText(nowMs - since.atMs)})
    </time>
  )
}

export function Failure({ text }: { readonly text: string | undefined }) {
  return text === undefined ? null : (
    <p class="failure" role="alert">
      {visible(text)}
    </p>
  )
}

/** Shows a loading note until the first answer arrives, or the error and the age of the last answer if the latest request failed. */
export function PollNote({ poll, what }: { readonly poll: Polled<unknown>; readonly what: string }) {
  if (poll.failure === undefined) return poll.value === undefined ? <p class="muted">Reading {what} …</p> : null
  const age = poll.value === undefined ? '' : ` Anything shown here is from ${timeText(poll.valueAtMs, Date.now())}.`
  return <Failure text={`Can’t read ${what}: ${poll.failure}. Trying again.${age}`} />
}
