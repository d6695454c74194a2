import type { Command } from 'commander'
import { bytesText, counted, percentOf, printable, durationText } from '../../api/wording.ts'
import { matesText } from '../../ops/cluster/mates-text.ts'
import { answered } from '../../ops/host-questions.ts'
import type { AdminRequest } from '../../ops/operations.ts'
import { healingText } from '../../ops/plans/healing-text.ts'
import { lackOfRoomText } from '../../ops/plans/room-text.ts'
import type { HealingShown, Outlook, PlanBrief, PlanShown } from '../../ops/plans/plan.ts'
import type { Cluster } from '../connection/cluster.ts'
import { askAdmin } from '../connection/cluster-shapes.ts'
import { withCluster, type AdminFlags, addAdminOptions } from '../options.ts'
import { painted, type Terminal } from '../terminal.ts'
import { jsonLine } from './silent-host.ts'
import { tableOf } from './table.ts'
import { labelled } from './wrapping.ts'

/** Computing a plan's effect queries every partition that moves, so it takes longer than other requests. */
const planTimeoutMsMin = 20_000

export const ignoreRoomHelp = 'skip the disk space check; rebalancing pauses if a disk fills up'

export async function describePlan(cluster: Cluster, timeoutMs: number): Promise<Outlook<PlanShown>> {
  const { plan, healing, ended } = await askAdmin(cluster, 'plan', {}, planTimeoutMs(timeoutMs), 'plan')
  // Only a request with `brief` gets less.
  return { plan: plan as PlanShown | null, ...(healing && { healing }), ...(ended && { ended }) }
}

/** A line about healing, if there is anything to say. */
export function healingLines({ output }: Terminal, label: string, healing: HealingShown | null | undefined): string[] {
  if (healing === null || healing === undefined) return []
  const advice = healing.state === 'waiting' ? '; run carillon postpone TIME to wait longer' : ''
  return [labelled(output, label, printable(`${healingText(healing, durationText)}${advice}`))]
}

/** The plan without the figures that require querying many hosts. */
export async function briefPlan(cluster: Cluster, timeoutMs: number): Promise<PlanBrief | null> {
  return (await askAdmin(cluster, 'plan', { brief: true }, timeoutMs, 'plan')).plan
}

/** Stages a change, and prints the plan that includes it. @param change as `POST /api/v1/plan` takes it */
export async function stageChange(
  terminal: Terminal,
  flags: AdminFlags & { readonly commit?: boolean },
  cluster: Cluster,
  change: AdminRequest<'plan.stage'>
): Promise<void> {
  const { plan } = await askAdmin(cluster, 'plan.stage', change, planTimeoutMs(flags.timeout), 'plan')
  const committed = flags.commit === true ? await orderPlan(cluster, 'commit', {}, flags.timeout) : null
  await printPlan(terminal, flags, cluster, plan && committed ? { ...plan, state: committed.state } : plan)
}

export function planTimeoutMs(timeoutMs: number): number {
  return Math.max(timeoutMs, planTimeoutMsMin)
}

export const abortedText = 'the plan was aborted'

/** Defines a command that sends one order to the plan and prints the result. */
export function definePlanOrder(
  command: Command,
  terminal: Terminal,
  what: 'pause' | 'resume' | 'abort',
  description: string
): void {
  addAdminOptions(command.description(description)).action((flags: AdminFlags) =>
    withCluster(terminal, flags, async cluster => {
      if (what !== 'abort') return printBrief(terminal, flags, cluster, await orderPlan(cluster, what, {}, flags.timeout))
      // The plan is read only for the warnings, so the abort is sent even if that fails.
      const changes = (await answered(briefPlan(cluster, flags.timeout)))?.changes ?? []
      const plan = await orderPlan(cluster, what, {}, flags.timeout)
      for (const change of changes.filter(({ stands }) => stands === 'ending' || stands === 'done'))
        await terminal.errors.write(`warning: "${changeText(change)}" has already taken effect, and is not undone\n`)
      return printBrief(terminal, flags, cluster, plan, abortedText)
    })
  )
}

export async function orderPlan(
  cluster: Cluster,
  what: 'commit' | 'pause' | 'resume' | 'abort' | 'throttle',
  request: AdminRequest<'plan.commit' | 'plan.throttle'>,
  timeoutMs: number
): Promise<PlanBrief | null> {
  const name = `plan.${what}` as const
  return (await askAdmin(cluster, name, request, timeoutMs, 'plan')).plan
}

export async function printBrief(
  { output }: Terminal,
  { json }: AdminFlags,
  cluster: Cluster,
  plan: PlanBrief | null,
  withoutPlan = 'no plan'
): Promise<void> {
  await output.write(json === true ? jsonLine(cluster, { plan }) : `${plan === null ? withoutPlan : headline(plan)}\n`)
}

function headline({ state, keeper, by, changes, throttle }: PlanBrief): string {
  const limit = throttle === 0 ? '' : `, ${bytesText(throttle)}/s at most per host`
  return `plan of ${counted(changes.length, 'change')}, ${state}${limit}; managed by ${keeper}${by === 'autoscaler' ? ', submitted by the autoscaler' : by === 'healing' ? ', to heal the cluster' : ''}`
}

export async function printPlan(terminal: Terminal, flags: AdminFlags, cluster: Cluster, plan: PlanShown | null): Promise<void> {
  const { output } = terminal
  if (flags.json === true || plan === null) return printBrief(terminal, flags, cluster, plan)
  const steps = plan.changes.map(change => {
    const step = plan.steps.find(each => each.host === change.host && each.change === change.change)
    const left =
      step === undefined ? ['', '', '', ''] : [step.replicas, bytesText(step.bytes), `${step.seconds} s`, step.quorum_margin]
    return [changeText(change), change.stands, ...left]
  })
  const loads = plan.loads.map(load => [
    load.host,
    load.replicas_before,
    load.replicas_after,
    percentOf(load.share_before),
    percentOf(load.share_after)
  ])
  const mates = plan.loads.flatMap(mateRows)
  const disks = (plan.disks ?? []).map(disk => [
    disk.host,
    bytesText(disk.bytes),
    ...[disk.used_before, disk.used_at_most, disk.used_after, disk.high_water].map(share => percentOf(share))
  ])
  const lack = lackOfRoomText(plan)
  const margin = plan.quorum_margin
  const marginText = `${margin}, so ${marginMeaning(margin)}`
  const lines = [
    painted(output, 'bold', labelled(output, '', headline(plan))),
    '',
    await tableOf(output, ['CHANGE', 'STATE', 'REPLICAS', 'BYTES', 'TIME', 'MARGIN'], steps),
    await tableOf(output, ['HOST', 'REPLICAS', 'AFTER', 'SHARE', 'SHARE AFTER'], loads),
    ...(mates.length === 0 ? [] : [await tableOf(output, ['HOST', 'WHEN', 'SHARES DATA WITH'], mates)]),
    ...(disks.length === 0 ? [] : [await tableOf(output, ['HOST', 'DISK', 'USED', 'AT MOST', 'AFTER', 'MARK'], disks)]),
    labelled(
      output,
      'to move   ',
      `${plan.replicas_to_move} replicas of partitions, ${plan.bytes_are_exact ? '' : 'about '}${bytesText(plan.bytes_to_move)}${plan.bytes_are_exact ? '' : ' (records counted, bytes estimated from samples)'}`
    ),
    labelled(
      output,
      'takes     ',
      `about ${plan.seconds_expected} s, at ${bytesText(plan.bytes_per_second)}/s for each host (${plan.rate})${aheadText(plan)}`
    ),
    margin < 0 ? painted(output, 'red', labelled(output, 'margin    ', marginText)) : labelled(output, 'margin    ', marginText),
    ...(plan.warning === undefined ? [] : [painted(output, 'red', labelled(output, 'warning   ', plan.warning))]),
    ...(lack === undefined ? [] : [painted(output, 'red', labelled(output, 'no space  ', lack))]),
    ...plan.waits_for.map(text => labelled(output, 'waiting   ', text)),
    ...(plan.state === 'staged' ? ['', lack === undefined ? nextSteps.fitting : nextSteps.tooLarge] : [])
  ]
  await output.write(`${lines.join('\n')}\n`)
}

function marginMeaning(margin: number): string {
  if (margin < 0) return 'some keys cannot be read or written during the plan'
  if (margin === 0) return 'one more host failure during the plan could leave a partition without its quorum'
  return `${counted(margin, 'more host')} can fail during the plan, and every partition still has its quorum`
}

function aheadText({ steps_ahead: ahead = [] }: PlanShown): string {
  if (ahead.length === 0) return ''
  return `, including the changes that run first: ${ahead.map(({ change, host }) => `${change} ${host}`).join(', ')}`
}

const nextSteps = Object.freeze({
  fitting: 'Run carillon commit to apply the plan, or carillon abort to discard it.',
  tooLarge: 'Free disk space and run carillon commit, or run carillon abort. To start anyway, run carillon commit --ignore-room.'
})

function mateRows({ host, mates_before: before, mates_after: after }: PlanShown['loads'][number]): string[][] {
  if (before === undefined || after === undefined) return []
  const [now, then] = [matesText(before), matesText(after)]
  return now === then
    ? [[host, 'now and after', now]]
    : [
        [host, 'now', now],
        [host, 'after', then]
      ]
}

/** A change as text: `leave host-2`. */
export function changeText({ change, host, replaces, is_dead, weight }: PlanBrief['changes'][number]): string {
  if (change === 'replace')
    return `replace ${replaces} with ${host}${is_dead === true ? ` (${replaces} is down, and considered dead)` : ''}`
  return change === 'weight' ? `weight ${host} ${weight}` : `${change} ${host}`
}
