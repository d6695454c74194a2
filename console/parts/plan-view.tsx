import { bytesText } from '../../api/wording.ts'
import type { PlanShown } from '../../ops/plans/plan.ts'
import { changeWords, marginWords } from '../model/plan-words.ts'
import { counted, durationText, grouped, visible } from '../model/text.ts'
import { clusterPath, planPath } from '../paths.ts'
import { refresh } from '../polling.ts'
import { post } from '../requests.ts'
import { ConfirmButton } from './confirm-button.tsx'
import { LoadTable } from './load-table.tsx'

const waitsShown = 10

/** The staged or running plan, its effect, and what can be done with it. */
export function PlanView({ plan }: { readonly plan: PlanShown }) {
  const { state, by, changes, steps, quorum_margin: margin, waits_for: waits } = plan
  const words = changes.map(changeWords)
  return (
    <>
      <p>
        <strong>{{ staged: 'Staged: nothing has moved yet.', 'under way': 'Running.', paused: 'Paused.' }[state]}</strong>{' '}
        {by === 'autoscaler' ? 'The autoscaler made this plan. ' : ''}
        {amountWords(plan)} <span class={margin < 0 ? 'failure' : ''}>{marginWords(margin)}</span>
      </p>
      <div class="scroll">
        <table>
          <thead>
            <tr>
              <th scope="col">Change</th>
              <th scope="col">Status</th>
              <th scope="col" class="number">
                Replicas
              </th>
              <th scope="col" class="number">
                Data
              </th>
              <th scope="col" class="wide number">
                Time
              </th>
            </tr>
          </thead>
          <tbody>
            {changes.map((change, index) => {
              const step = steps.find(each => each.host === change.host && each.change === change.change)
              return (
                <tr key={index}>
                  <th scope="row">{words[index]}</th>
                  <td>{change.stands}</td>
                  <td class="number">{step === undefined ? '' : grouped(step.replicas)}</td>
                  <td class="number">{step === undefined ? '' : bytesText(Math.round(step.bytes))}</td>
                  <td class="wide number">{step === undefined ? '' : durationText(step.seconds * 1_000)}</td>
                </tr>
              )
            })}
          </tbody>
        </table>
      </div>
      {waits.slice(0, waitsShown).map(text => (
        <p key={text}>Waits for {visible(text)}.</p>
      ))}
      <PlanButtons plan={plan} words={words} />
      <LoadTable loads={plan.loads} />
    </>
  )
}

function amountWords({
  replicas_to_move: replicas,
  bytes_to_move: bytes,
  seconds_expected: seconds,
  bytes_are_exact: areExact
}: PlanShown) {
  if (replicas === 0) return 'No data has to move.'
  const about = areExact ? '' : 'about '
  return `${counted(replicas, 'replica')} of partitions have to move, ${about}${bytesText(Math.round(bytes))}, in about ${durationText(seconds * 1_000)}.`
}

function PlanButtons({ plan, words }: { readonly plan: PlanShown; readonly words: readonly string[] }) {
  const { state, quorum_margin: margin } = plan
  const sendCommand = async (what: string): Promise<void> => {
    await post(`${planPath}/${what}`)
    refresh(planPath)
    refresh(clusterPath)
  }
  return (
    <p class="buttons">
      {state === 'staged' && (
        <ConfirmButton label="Commit the plan" isPrimary act={() => sendCommand('commit')}>
          <p>This happens, one after the other:</p>
          <ul>
            {words.map((text, index) => (
              <li key={index}>{text}</li>
            ))}
          </ul>
          <p>
            {amountWords(plan)} {marginWords(margin)}
          </p>
        </ConfirmButton>
      )}
      {state === 'under way' && (
        <ConfirmButton label="Pause the plan" act={() => sendCommand('pause')}>
          <p>No further change begins, and no data is fetched until you resume it.</p>
        </ConfirmButton>
      )}
      {state === 'paused' && (
        <ConfirmButton label="Resume the plan" isPrimary act={() => sendCommand('resume')}>
          <p>The plan continues where it stopped.</p>
        </ConfirmButton>
      )}
      <ConfirmButton label="Abort the plan" act={() => sendCommand('abort')}>
        <p>
          {state === 'staged'
            ? 'The staged changes are dropped. Nothing has moved.'
            : 'Changes that are done stay. The others are dropped, and what was fetched for them is forgotten.'}
        </p>
      </ConfirmButton>
    </p>
  )
}
