import { listed } from '../../api/wording.ts'
import type { ActorShown } from '../../runtime/actor-order.ts'
import { oneLine } from '../model/text.ts'
import { actorPath } from '../paths.ts'
import { refresh } from '../polling.ts'
import { ask, post } from '../requests.ts'
import { ConfirmButton } from './confirm-button.tsx'

interface ActionsProps {
  readonly host: string
  readonly actor: string
  readonly shown: ActorShown
}

const suspensionSeconds = 10

/** Buttons that restart, suspend and resume an actor. */
export function ActorActions({ host, actor, shown }: ActionsProps) {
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
          {oneLine(actor, 130)} on {oneLine(host, 64)} completes its work in progress, for at most 5 s, and starts again without
          its present state.
          {others.length > 0 && ` ${listed(others)} ${others.length === 1 ? 'restarts' : 'restart'} with it.`}
        </p>
      </ConfirmButton>
      {leftMs > 0 ? (
        <ConfirmButton label="Resume" act={() => change(ask(pathOfSuspension, { method: 'DELETE' }))}>
          <p>{oneLine(actor, 130)} handles the messages that have waited.</p>
        </ConfirmButton>
      ) : (
        <ConfirmButton
          label={`Suspend for ${suspensionSeconds} s`}
          isDisabled={suspension?.is_refused === true}
          act={() => change(post(`${pathOfSuspension}&seconds=${suspensionSeconds}&force=true`))}
        >
          <p>
            The messages of {oneLine(actor, 130)} on {oneLine(host, 64)} wait, up to the limit of its mailbox. Further ones are
            refused. The suspension ends by itself.
            {suspension !== null && ` In the meantime, ${oneLine(suspension.effect)}.`}
          </p>
        </ConfirmButton>
      )}
      {suspension?.is_refused === true && <small>It is never suspended, because {oneLine(suspension.effect)}.</small>}
    </p>
  )
}
