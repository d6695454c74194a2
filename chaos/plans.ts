import type { Random } from '../runtime/random.ts'
import type { ChaosCluster } from './chaos-cluster.ts'
import type { ChaosHost } from './chaos-host.ts'
import { until } from '../bench/targets/waiting.ts'

const askMs = 5_000

interface PlanTold {
  readonly plan: { readonly state: string; readonly waits_for: readonly string[] } | null
}

/**
 * Makes hosts leave by one plan. The plan is staged, committed, and staged again if the host that held it crashed.
 * @returns milliseconds until their processes had ended, and no host knew of a plan any more
 * @throws {Error} it took too long; the message says what the plan waits for
 */
export async function leaveByPlan(
  cluster: ChaosCluster,
  leaving: readonly ChaosHost[],
  random: Random,
  timeoutMs: number
): Promise<number> {
  for (const host of leaving) host.mayLeave()
  let waitsFor = ''
  const isOver = async (): Promise<boolean> => {
    const remaining = leaving.filter(host => !host.hasLeft)
    const asked = cluster.members[random.below(cluster.members.length)]!
    const { plan } = await asked.ask<PlanTold>('/api/v1/plan', askMs).catch(() => ({ plan: undefined }))
    if (plan === undefined) return false
    if (plan === null && remaining.length === 0) return true
    waitsFor = plan === null ? 'no plan is known' : plan.waits_for.join('; ')
    if (plan === null) for (const { name } of remaining) await order(asked, '', { change: 'leave', host: name })
    if (plan === null || plan.state === 'staged') await order(asked, '/commit', {})
    return false
  }
  const what = `${leaving.map(({ name }) => name).join(' and ')} leave`
  return until(what, isOver, timeoutMs).catch((error: unknown) => {
    const remaining = leaving.filter(host => !host.hasLeft).map(({ name }) => name)
    throw new Error(`${(error as Error).message}; ${remaining.join(', ') || 'no host'} is still there: ${waitsFor}`)
  })
}

/** Errors and timeouts are ignored: the caller checks the result and repeats the order. */
async function order({ http }: ChaosHost, path: string, body: object): Promise<void> {
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  await fetch(`${http}/api/v1/plan${path}`, { ...request, signal: AbortSignal.timeout(askMs) })
    .then(response => response.arrayBuffer())
    .catch(() => {})
}
