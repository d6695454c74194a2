import { percentOf } from '../../api/wording.ts'
import type { PlanShown } from '../../ops/plans/plan.ts'
import { grouped, oneLine } from '../model/text.ts'
import { useFirstOf } from './first-of.tsx'

/** With more hosts than this, those that change most come first, and the others are shown on request. */
const initialHosts = 12

/** How much each host holds before and after a plan. */
export function LoadTable({ loads }: { readonly loads: PlanShown['loads'] }) {
  const change = ({ replicas_before: before, replicas_after: after }: PlanShown['loads'][number]): number =>
    Math.abs(after - before)
  const sorted = loads.length > initialHosts ? loads.toSorted((a, b) => change(b) - change(a)) : loads
  const [shown, more] = useFirstOf(sorted, initialHosts, 'host')
  return (
    <div class="scroll">
      <table>
        <thead>
          <tr>
            <th scope="col">Host</th>
            <th scope="col" class="number">
              Replicas now
            </th>
            <th scope="col" class="number">
              After
            </th>
            <th scope="col" class="wide number">
              Share now
            </th>
            <th scope="col" class="wide number">
              After
            </th>
          </tr>
        </thead>
        <tbody>
          {shown.map(load => (
            <tr key={load.host}>
              <th scope="row">{oneLine(load.host, 64)}</th>
              <td class="number">{grouped(load.replicas_before)}</td>
              <td class="number">{grouped(load.replicas_after)}</td>
              <td class="wide number">{percentOf(load.share_before)}</td>
              <td class="wide number">{percentOf(load.share_after)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {more}
    </div>
  )
}
