import { bytesText, percentOf } from '../../api/wording.ts'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import { zoneCostOf } from '../../ops/cluster/host-remedies.ts'
import type { MoveShown } from '../../ops/plans/moves.ts'
import type { ChangeStaged, DiskShown, PlanShown, StepShown } from '../../ops/plans/plan.ts'
import { lackOfRoomText } from '../../ops/plans/room-text.ts'
import { changeWords, lockedPlanWords, marginWords } from '../model/plan-words.ts'
import { movesBetween, reachableHosts } from '../model/ring-layout.ts'
import { counted, durationText, grouped, visible } from '../model/text.ts'
import { clusterPath, planPath } from '../paths.ts'
import { refresh } from '../polling.ts'
import { post } from '../requests.ts'
import { Tile } from './card.tsx'
import { ConfirmButton } from './confirm-button.tsx'
import { HostName } from './host-name.tsx'
import { MatesView } from './mates-view.tsx'
import { useRing } from './ring-view.tsx'
import { Ring } from './ring.tsx'
import { type SortedColumn, SortedTable } from './table.tsx'

type Load = PlanShown['loads'][number]
type ChangeRow = ChangeStaged & { readonly turn: number; readonly step: StepShown | undefined }

const gainOf = (load: Load): number => load.replicas_after - load.replicas_before

function loadColumn(heading: string, by: (load: Load) => number, text: (value: number) => string): SortedColumn<Load> {
  return { heading, kind: text === percentOf ? 'wide number' : 'number', by, cell: load => text(by(load)) }
}

const loadColumns: readonly SortedColumn<Load>[] = [
  { heading: 'Host', by: ({ host }) => host, cell: ({ host }) => <HostName name={host} /> },
  loadColumn('Replicas now', load => load.replicas_before, grouped),
  loadColumn('After', load => load.replicas_after, grouped),
  loadColumn('Share now', load => load.share_before, percentOf),
  loadColumn('Share after', load => load.share_after, percentOf)
]

function diskColumn(heading: string, by: (disk: DiskShown) => number, kind: 'number' | 'wide number'): SortedColumn<DiskShown> {
  const isTooHigh = (disk: DiskShown): boolean => !disk.fits && by(disk) > disk.high_water
  return { heading, kind, by, cell: disk => <span class={isTooHigh(disk) ? 'failure' : ''}>{percentOf(by(disk))}</span> }
}

const diskColumns: readonly SortedColumn<DiskShown>[] = [
  { heading: 'Disk of', by: ({ host }) => host, cell: ({ host }) => <HostName name={host} /> },
  { heading: 'Size', kind: 'wide number', by: ({ bytes }) => bytes, cell: ({ bytes }) => bytesText(bytes) },
  diskColumn('Used now', disk => disk.used_before, 'number'),
  diskColumn('At most', disk => disk.used_at_most, 'wide number'),
  diskColumn('After', disk => disk.used_after, 'number'),
  diskColumn('High-water mark', disk => disk.high_water, 'wide number')
]

function stepColumn(heading: string, by: (step: StepShown) => number, text: (value: number) => string): SortedColumn<ChangeRow> {
  return {
    heading,
    kind: heading === 'Data' ? 'number' : 'wide number',
    by: ({ step }) => (step === undefined ? 0 : by(step)),
    cell: ({ step }) => step !== undefined && text(by(step))
  }
}

const changeColumns: readonly SortedColumn<ChangeRow>[] = [
  { heading: 'Change', by: ({ turn }) => turn, cell: changeWords },
  { heading: 'Status', by: ({ stands }) => stands, cell: ({ stands }) => stands },
  stepColumn('Replicas', step => step.replicas, grouped),
  stepColumn('Data', step => Math.round(step.bytes), bytesText),
  stepColumn('Time', step => step.seconds * 1_000, durationText)
]

const waitsShown = 10

interface PlanProps {
  readonly plan: PlanShown
  readonly cluster: ClusterShown
  /** The moves of the change that is running. */
  readonly moves: readonly MoveShown[]
}

/** The staged or running plan, its effect, and what can be done with it. */
export function PlanView({ plan, cluster, moves }: PlanProps) {
  const { state, by, changes, steps, quorum_margin: margin, waits_for: waits } = plan
  const rows = changes.map((change, turn) => ({
    ...change,
    turn,
    step: steps.find(each => each.host === change.host && each.change === change.change)
  }))
  const loads = plan.loads.toSorted((one, other) => Math.abs(gainOf(other)) - Math.abs(gainOf(one)))
  const disks = (plan.disks ?? []).toSorted((one, other) => other.used_at_most - one.used_at_most)
  const lack = lackOfRoomText(plan)
  const locked = lockedPlanWords(cluster)
  const zoneCost = zoneCostOf(
    cluster,
    changes.flatMap(({ change, host }) => (change === 'leave' ? host : []))
  )
  return (
    <>
      <p>
        <strong>{{ staged: 'Staged: nothing has moved yet.', 'under way': 'Running.', paused: 'Paused.' }[state]}</strong>{' '}
        {by === 'autoscaler'
          ? 'The autoscaler made this plan. '
          : by === 'healing'
            ? 'The cluster made this plan to heal itself. '
            : ''}
        <span class={margin < 0 ? 'failure' : ''}>{marginWords(margin)}</span>
      </p>
      {locked !== undefined && <p class="failure">{locked}</p>}
      {lack !== undefined && (
        <p class="failure">
          There is not enough disk space: {visible(lack)}. Enlarge the disks, delete keys, or add hosts first.
        </p>
      )}
      {zoneCost !== undefined && <p class="failure">This plan {visible(zoneCost)}.</p>}
      {waits.length > 0 && <p class="muted">Waiting: {visible(waits.toSorted().slice(0, waitsShown).join('; '))}.</p>}
      <div class="plan">
        <BeforeAndAfter plan={plan} cluster={cluster} moves={moves} />
        <div class="tiles">
          <Tile title="Replicas to move" value={grouped(plan.replicas_to_move)} />
          <Tile title="Data to move" value={bytesText(Math.round(plan.bytes_to_move))}>
            <small>{plan.bytes_are_exact ? 'counted' : 'estimated from samples'}</small>
          </Tile>
          <Tile title="Expected time" value={durationText(plan.seconds_expected * 1_000)}>
            <small>
              at {bytesText(Math.round(plan.bytes_per_second))}/s per host ({plan.rate === 'throttle' ? 'throttled' : plan.rate})
            </small>
          </Tile>
        </div>
      </div>
      <SortedTable columns={changeColumns} rows={rows} keyOf={({ turn }) => turn} noun="change" />
      {disks.length > 0 && <SortedTable columns={diskColumns} rows={disks} keyOf={({ host }) => host} noun="disk" />}
      <PlanButtons plan={plan} words={changes.map(changeWords)} />
      <SortedTable columns={loadColumns} rows={loads} keyOf={({ host }) => host} noun="host" />
    </>
  )
}

function BeforeAndAfter({ plan: { owners_after: after }, cluster, moves }: PlanProps) {
  const before = useRing(cluster).value?.owners
  if (before === undefined || after === undefined) return null
  const reachable = reachableHosts(cluster)
  return (
    <>
      <figure>
        <Ring label="The ring now" owners={before} reachable={reachable} moves={movesBetween(before, after, moves)} />
        <figcaption>
          Now <small>Marks on the inside show new owners, and grow once the data is copied.</small>
          <MatesView owners={before} />
        </figcaption>
      </figure>
      <figure>
        <Ring label="The ring after the plan" owners={after} reachable={reachable} />
        <figcaption>
          After the plan
          <MatesView owners={after} />
        </figcaption>
      </figure>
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
  return `The plan moves ${counted(replicas, 'partition replica')} (${about}${bytesText(Math.round(bytes))}), which will take about ${durationText(seconds * 1_000)}.`
}

function PlanButtons({ plan, words }: { readonly plan: PlanShown; readonly words: readonly string[] }) {
  const { state, quorum_margin: margin } = plan
  const lack = lackOfRoomText(plan)
  const sendCommand = async (what: string): Promise<void> => {
    await post(`${planPath}/${what}`)
    refresh(planPath)
    refresh(clusterPath)
  }
  return (
    <p class="buttons">
      {state === 'staged' && (
        <ConfirmButton
          label={lack === undefined ? 'Commit the plan' : 'Commit anyway'}
          isPrimary={lack === undefined}
          isDanger={lack !== undefined}
          act={() => sendCommand(lack === undefined ? 'commit' : 'commit?ignore_room=true')}
        >
          <p>These changes run in order, except that consecutive joins run together:</p>
          <ul>
            {words.map((text, index) => (
              <li key={index}>{text}</li>
            ))}
          </ul>
          <p>
            {amountWords(plan)} {marginWords(margin)}
          </p>
          {lack !== undefined && (
            <p class="failure">
              According to the estimate, {visible(lack)}. New values may then be refused until you abort the plan.
            </p>
          )}
          {plan.warning !== undefined && <p class="failure">{visible(plan.warning)}.</p>}
        </ConfirmButton>
      )}
      {state === 'under way' && (
        <ConfirmButton label="Pause the plan" act={() => sendCommand('pause')}>
          <p>No further changes start and no data is transferred until you resume the plan.</p>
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
            ? 'The staged changes are discarded. Nothing has moved.'
            : 'Completed changes remain in effect. The others are discarded, along with any data that was already copied for them.'}
          {plan.by === 'healing' && ' Healing is postponed by at least an hour.'}
        </p>
      </ConfirmButton>
    </p>
  )
}
