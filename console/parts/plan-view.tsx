import { bytesText, percentOf } from '../../api/wording.ts'
import type { PlanShown } from '../../ops/plans/plan.ts'
import { changeWords, marginWords } from '../model/plan-words.ts'
import { counted, durationText, grouped, visible, oneLine } from '../model/text.ts'
import { clusterPath, planPath } from '../paths.ts'
import { refresh } from '../polling.ts'
import { post } from '../requests.ts'
import { ConfirmButton } from './confirm-button.tsx'
import { Table, useFirstOf } from './table.tsx'

/** With more hosts than this, those that change most come first, and the others are shown on request. */
const initialHosts = 12

/** How much each host holds before and after a plan. */
function LoadTable({ loads }: { readonly loads: PlanShown['loads'] }) {
  const change = ({ replicas_before: before, replicas_after: after }: PlanShown['loads'][number]): number =>
    Math.abs(after - before)
  const sorted = loads.length > initialHosts ? loads.toSorted((a, b) => change(b) - change(a)) : loads
  const [shown, more] = useFirstOf(sorted, initialHosts, 'host')
  return (
    <Table
      columns={['Host', ['Replicas now', 'number'], ['After', 'number'], ['Share now', 'wide number'], ['After', 'wide number']]}
      below={more}
    >
      {shown.map(load => (
        <tr key={load.host}>
          <th scope="row">{oneLine(load.host, 64)}</th>
          <td class="number">{grouped(load.replicas_before)}</td>
          <td class="number">{grouped(load.replicas_after)}</td>
          <td class="wide number">{percentOf(load.share_before)}</td>
          <td class="wide number">{percentOf(load.share_after)}</td>
        </tr>
      ))}
    </Table>
  )
}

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
      <Table columns={['Change', 'Status', ['Replicas', 'number'], ['Data', 'number'], ['Time', 'wide number']]}>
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
      </Table>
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
