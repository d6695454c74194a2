import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import type { PlanShown } from '../../ops/plans/plan.ts'
import { mayOperate } from '../model/rights.ts'
import { DeadHosts } from '../parts/dead-hosts.tsx'
import { JoinPreview } from '../parts/join-preview.tsx'
import { Failure, PollNote } from '../parts/notes.tsx'
import { PlanView } from '../parts/plan-view.tsx'
import { RepairView } from '../parts/repair-view.tsx'
import { StageForm } from '../parts/stage-form.tsx'
import { clusterPath, planPath, planTimeoutMs } from '../paths.ts'
import { usePoll } from '../polling.ts'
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
