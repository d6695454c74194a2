import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import type { PlanShown } from '../../ops/plans/plan.ts'
import { mayOperate } from '../model/rights.ts'
import { counted, oneLine } from '../model/text.ts'
import { ConfirmButton } from '../parts/confirm-button.tsx'
import { JoinPreview } from '../parts/join-preview.tsx'
import { Failure, PollNote } from '../parts/notes.tsx'
import { PlanView } from '../parts/plan-view.tsx'
import { RepairView } from '../parts/repair-view.tsx'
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
  if (cluster.value === undefined) return <PollNote poll={cluster} what="the cluster" />
  const shown = plan.value?.plan ?? null
  return (
    <>
      <h1>Moves and repair</h1>
      <section aria-labelledby="plan">
        <h2 id="plan">Planned changes</h2>
        <Failure text={plan.failure === undefined ? undefined : `Can’t read the plan: ${plan.failure}.`} />
        {shown === null ? <p>No change is planned.</p> : <PlanView plan={shown} />}
        {mayOperate(rights) && (shown === null || shown.state === 'staged') && (
          <StageForm
            key={query.toString()}
            cluster={cluster.value}
            change={query.get('change') ?? ''}
            host={query.get('host') ?? ''}
            hasPlan={shown !== null}
          />
        )}
      </section>
      <DeadHosts cluster={cluster.value} />
      <JoinPreview cluster={cluster.value} />
      <RepairView />
    </>
  )
}

/** Offers to remove hosts that are down, for when there is no new host to replace them. */
function DeadHosts({ cluster }: { readonly cluster: ClusterShown }) {
  const down = cluster.hosts.filter(({ state }) => state === 'down')
  if (down.length === 0) return null
  return (
    <section aria-labelledby="dead">
      <h2 id="dead">Hosts that are down</h2>
      <p>If a host returns, it catches up by itself. Remove it only if it is gone for good and no new host replaces it.</p>
      <div class="buttons">
        {down.map(({ name, uid, partitions }) => (
          <ConfirmButton
            key={uid}
            label={`Remove ${oneLine(name, 64)}`}
            act={async () => {
              await post(`api/v1/hosts/${encodeURIComponent(name)}/removal`)
              refresh(clusterPath)
            }}
          >
            <p>
              The other hosts take over its {counted(partitions, 'replica')} of partitions, and copy the data from each other. It
              must not come back with its old data.
            </p>
          </ConfirmButton>
        ))}
      </div>
    </section>
  )
}
