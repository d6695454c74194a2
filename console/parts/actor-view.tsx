import { listed } from '../../api/wording.ts'
import type { ActorNamed } from '../../ops/actors/actors.ts'
import type { ActorShown } from '../../runtime/inspection/actor-order.ts'
import { spreadJson } from '../model/json-layout.ts'
import { grouped, oneLine, timeText, visible } from '../model/text.ts'
import { actorPath } from '../paths.ts'
import { usePoll, refresh } from '../polling.ts'
import { hostNow, ask, post } from '../requests.ts'
import { hashOf } from '../route.ts'
import { Card, Tile } from './card.tsx'
import { ConfirmButton } from './confirm-button.tsx'
import { MessageView } from './message-view.tsx'
import { Badge, PollNote } from './notes.tsx'

interface ActionsProps {
  readonly host: string
  readonly actor: string
  readonly shown: ActorShown
}

const suspensionSeconds = 10

/** Buttons that restart, suspend and resume an actor. */
function ActorActions({ host, actor, shown }: ActionsProps) {
  const { name, group, suspension, suspended_ms: leftMs } = shown
  const others = group.filter(other => other !== name).map(other => oneLine(other, 64))
  const change = async (answer: Promise<unknown>): Promise<void> => {
    await answer
    refresh(actorPath(host, actor))
  }
  const pathOfSuspension = actorPath(host, actor, '/suspension')
  return (
    <p class="buttons">
      <ConfirmButton label="Restart" act={() => change(post(actorPath(host, actor, '/restart')))}>
        <p>
          {oneLine(actor, 130)} on {oneLine(host, 64)} gets up to 5 s to finish its work in progress, and then restarts without
          its current state.
          {others.length > 0 && ` ${listed(others)} ${others.length === 1 ? 'restarts' : 'restart'} with it.`}
        </p>
      </ConfirmButton>
      {leftMs > 0 ? (
        <ConfirmButton label="Resume" act={() => change(ask(pathOfSuspension, { method: 'DELETE' }))}>
          <p>{oneLine(actor, 130)} resumes, and handles the messages that are waiting.</p>
        </ConfirmButton>
      ) : (
        <ConfirmButton
          label={`Suspend for ${suspensionSeconds} s`}
          isDisabled={suspension?.is_refused === true}
          act={() => change(post(`${pathOfSuspension}&seconds=${suspensionSeconds}&force=true`))}
        >
          <p>
            Messages for {oneLine(actor, 130)} on {oneLine(host, 64)} are queued until its mailbox is full, and refused after
            that. The suspension ends automatically.
            {suspension !== null && ` In the meantime, ${oneLine(suspension.effect)}.`}
          </p>
        </ConfirmButton>
      )}
      {suspension?.is_refused === true && <small>It cannot be suspended, because {oneLine(suspension.effect)}.</small>}
    </p>
  )
}

/** One actor: what it holds in memory, its crashes, and the messages that it handles. */
export function ActorView({ host, actor }: { readonly host: string; readonly actor: string }) {
  const poll = usePoll<ActorNamed & ActorShown>(actorPath(host, actor))
  const { value } = poll
  return (
    <>
      <p>
        <a href={hashOf('actors', { host })}>All actors of {oneLine(host, 64)}</a>
      </p>
      <h1>
        {oneLine(actor, 130)} on {oneLine(host, 64)}{' '}
        {value !== undefined && <Badge level={value.state === 'running' ? 'good' : 'warn'}>{value.state}</Badge>}
      </h1>
      <PollNote poll={poll} what="the actor" />
      {value !== undefined && <ActorActions host={host} actor={actor} shown={value} />}
      {value !== undefined && <Facts shown={value} />}
      {value !== undefined && value.crashes.length > 0 && <Crashes shown={value} />}
      <MessageView key={`${host} ${actor}`} host={host} actor={actor} />
      {value !== undefined && <Contents shown={value} />}
    </>
  )
}

function Facts({ shown: { restarts, mailbox } }: { readonly shown: ActorShown }) {
  return (
    <div class="tiles">
      <Tile title="Mailbox" value={grouped(mailbox.length)}>
        <small>of at most {grouped(mailbox.limit)}</small>
      </Tile>
      <Tile title="Handled" value={grouped(mailbox.handled)} />
      <Tile title="Refused" value={grouped(mailbox.refused)} />
      <Tile title="Restarts" value={grouped(restarts)} />
    </div>
  )
}

function Contents({ shown: { contents, summary } }: { readonly shown: ActorShown }) {
  return (
    <Card title="State">
      <p class="muted">Part of the actor’s in-memory state. For user data, only the size is shown.</p>
      <pre class="value">{visible(spreadJson(JSON.stringify(summary === undefined ? contents : { summary, contents })))}</pre>
    </Card>
  )
}

function Crashes({ shown: { crashes } }: { readonly shown: ActorShown }) {
  return (
    <Card title="Last crashes">
      {crashes.toReversed().map(({ at, error, stack, message_kind: message, restarted_by: restarter }) => (
        <details key={at}>
          <summary>
            <time dateTime={at}>{timeText(Date.parse(at), hostNow())}</time>
            {message !== null && <> on the message {oneLine(message, 60)}</>}: {oneLine(error, 300)}
            {typeof restarter === 'string' && ` (restarted by ${oneLine(restarter, 64)})`}
          </summary>
          <pre class="value">{visible(stack)}</pre>
        </details>
      ))}
    </Card>
  )
}
