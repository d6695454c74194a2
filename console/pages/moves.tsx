import { listed } from '../../api/wording.ts'
import type { ClusterShown, HostShown } from '../../ops/cluster/cluster.ts'
import { costOfRemoval, mayRemove, onlyCopiesText, zoneCostOf } from '../../ops/cluster/host-remedies.ts'
import { isDatacenterDown, successionOf } from '../../ops/cluster/host-states.ts'
import type { HealingShown, PlanShown } from '../../ops/plans/plan.ts'
import { healingWords, moveNotes, moveWaits } from '../model/plan-words.ts'
import { mayOperate } from '../model/rights.ts'
import { counted, oneLine, visible } from '../model/text.ts'
import { Card, Empty } from '../parts/card.tsx'
import { ConfirmButton } from '../parts/confirm-button.tsx'
import { JoinPreview } from '../parts/join-preview.tsx'
import { PollNote } from '../parts/notes.tsx'
import { PlanView } from '../parts/plan-view.tsx'
import { RepairView } from '../parts/repair-view.tsx'
import { MoveProgress, useMoves } from '../parts/ring-view.tsx'
import { StageForm } from '../parts/stage-form.tsx'
import { clusterPath, planPath, planTimeoutMs } from '../paths.ts'
import { usePoll, refresh } from '../polling.ts'
import { post } from '../requests.ts'
import { useRights } from '../rights.ts'
import type { Route } from '../route.ts'

/** The plan is polled less often, because computing its effect queries many hosts. */
const planEveryMs = 4_000

/** Ring changes and repair. */
export function MovesPage({ route: { query } }: { readonly route: Route }) {
  const rights = useRights()
  const cluster = usePoll<ClusterShown>(clusterPath)
  const plan = usePoll<{ readonly plan: PlanShown | null }>(planPath, { everyMs: planEveryMs, timeoutMs: planTimeoutMs })
  const moving = useMoves()
  if (cluster.value === undefined) return <PollNote poll={cluster} what="the cluster" />
  const shown = plan.value?.plan ?? null
  const isMoving = moving.moves.length > 0 && moveWaits(cluster.value, moving).length === 0
  const isWaiting = [...moveWaits(cluster.value, moving), ...moveNotes(cluster.value, moving)].length > 0
  return (
    <>
      <h1>Moves and repair</h1>
      {(isMoving || isWaiting) && (
        <Card title={isMoving ? 'Moving now' : 'Waiting to move'}>
          <MoveProgress cluster={cluster.value} moving={moving} />
        </Card>
      )}
      <Card title="Planned changes">
        {plan.failure !== undefined && <PollNote poll={plan} what="the plan" />}
        {shown !== null && <PlanView plan={shown} cluster={cluster.value} moves={moving.moves} />}
        {plan.value?.plan === null && (
          <Empty source={plan} title="No change is planned.">
            {mayOperate(rights) ? 'Plan one below to see the ring before and after it.' : 'Operators can plan one.'}
          </Empty>
        )}
        {mayOperate(rights) && (shown === null || shown.state === 'staged') && (
          <StageForm
            key={query.toString()}
            cluster={cluster.value}
            change={query.get('change') ?? ''}
            host={query.get('host') ?? ''}
            hasPlan={shown !== null}
          />
        )}
      </Card>
      {cluster.value.healing !== undefined && <Healing healing={cluster.value.healing} />}
      <DeadHosts cluster={cluster.value} />
      <JoinPreview cluster={cluster.value} />
      <RepairView />
    </>
  )
}

function Healing({ healing }: { readonly healing: HealingShown }) {
  const isPostponed = healing.seconds_postponed > 0
  return (
    <Card title="Healing">
      <p>{healingWords(healing)}</p>
      <div class="buttons">
        <ConfirmButton
          label={isPostponed ? 'End the postponement' : 'Postpone for 4 hours'}
          act={async () => {
            await post(`api/v1/healing/postpone?for=${isPostponed ? '0s' : '4h'}`)
            refresh(clusterPath)
          }}
        >
          <p>
            {isPostponed
              ? 'If a host has been down for long enough, the cluster immediately continues without it.'
              : 'The cluster will not remove or replace any host for four hours. Until then, the keys of a host that is down are missing one replica.'}
            {healing.state === 'under way' && ' This aborts the healing plan that is in progress.'}
          </p>
        </ConfirmButton>
      </div>
    </Card>
  )
}

/** Offers to remove hosts that are down, for when there is no new host to replace them. */
function DeadHosts({ cluster }: { readonly cluster: ClusterShown }) {
  const healed = cluster.healing?.state === 'under way' ? cluster.healing.host : undefined
  const down = cluster.hosts.filter(
    ({ name, state, successor, dc }) =>
      state === 'down' &&
      !isDatacenterDown(cluster, dc) &&
      successor === undefined &&
      name !== healed &&
      successionOf(cluster, name) === undefined
  )
  if (down.length === 0) return null
  const needed = down.filter(host => !mayRemove(cluster, host)).map(({ name }) => oneLine(name, 64))
  return (
    <Card title="Hosts that are down">
      <p>If a host returns, it catches up automatically. Replace or remove it only if it will never return.</p>
      {needed.length > 0 && (
        <p>
          Too few hosts would remain without {listed(needed)}. The <a href="#/">overview</a> has the commands for a replacement.
        </p>
      )}
      <div class="buttons">
        {down.map(host => (
          <RemoveButton key={host.uid} host={host} cluster={cluster} />
        ))}
      </div>
    </Card>
  )
}

function RemoveButton({ host, cluster }: { readonly host: HostShown; readonly cluster: ClusterShown }) {
  const { name, partitions } = host
  const [cost, zoneCost] = [costOfRemoval(cluster, host), zoneCostOf(cluster, [name])]
  const loss = onlyCopiesText(cluster, host)
  return (
    <ConfirmButton
      isDanger
      label={`${cost === undefined ? 'Remove' : 'Continue without'} ${oneLine(name, 64)}`}
      act={async () => {
        await post(`api/v1/hosts/${encodeURIComponent(name)}/removal${cost === undefined ? '' : '?accept_loss=true'}`)
        refresh(clusterPath)
      }}
    >
      <p>
        {cost === undefined
          ? `The other hosts take over its ${counted(partitions, 'partition replica')}, and copy the data from each other.`
          : `The cluster gives up its ${counted(partitions, 'partition replica')}, and continues with the replicas on the other hosts.`}{' '}
        The removed host must not be started again with its old data.
      </p>
      {cost !== undefined && <p class="failure">This {cost}. Make sure that the host stays off.</p>}
      {loss !== undefined && <p class="failure">{visible(loss)}.</p>}
      {zoneCost !== undefined && <p class="failure">The removal {visible(zoneCost)}.</p>}
    </ConfirmButton>
  )
}
