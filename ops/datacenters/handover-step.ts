import type { HintsListed } from '../../actors/coordinator/coordinator-protocol.ts'
import type { WorkItem } from '../../actors/repair/work/work-protocol.ts'
import { epochOfAll, isStable } from '../../actors/ring/floor-owners.ts'
import type { Handover } from '../../actors/ring/handover.ts'
import { awayOf, participantsOf } from '../../actors/ring/participants.ts'
import { type HostView, ownersOf, type RingView } from '../../actors/ring/ring-view.ts'
import { badRequest } from '../../api/requests/errors.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { hash32 } from '../../model/hash.ts'
import { askCoordinators } from '../cluster/replication.ts'
import { askKeepers } from '../repair/work.ts'

/** How far a handover has come. Any host can continue from it. */
export interface HandoverProgress {
  /** Hash of the handover, the rings and the hosts' incarnations. If one of them changes, the stages start over. */
  readonly terms: number
  /** Index into `comparisons`; −1 while the closed datacenter delivers its notes and hints. */
  readonly stage: number
  /** Hash of the names of the stage's jobs; 0 before they are started. */
  readonly jobs: number
  /** For each job, the number of runs that it has to reach; 0 once it has. */
  readonly runs: readonly number[]
}

interface Step {
  readonly progress: HandoverProgress
  readonly waitsFor: readonly string[]
}

/** A write may have no note. These carry it from any owner to the first, across, and on to all owners there. */
const comparisons = [
  { kind: 'exchange', among: 'own', text: 'its hosts to compare their data' },
  { kind: 'bridge', among: 'all', text: 'the datacenters to compare their data' },
  { kind: 'exchange', among: 'others', text: 'the remaining hosts to compare their data' }
] as const

/** The other way round: they carry what any survivor has of a lost datacenter to all owners of its heir. */
const gatherings = [
  { kind: 'exchange', among: 'others', text: 'the hosts of the other datacenters to compare their data' },
  comparisons[1],
  { kind: 'exchange', among: 'own', text: 'the hosts of the datacenter that takes over to compare their data' }
] as const

/** Both ways, for a datacenter whose own hosts have just compared their data. */
const repairs = [
  gatherings[0],
  comparisons[1],
  { kind: 'exchange', among: 'all', text: 'all hosts to forward the repaired records' }
] as const

type Stages = typeof comparisons | typeof gatherings | typeof repairs

const stageAt = (terms: number, stage: number): HandoverProgress => ({ terms, stage, jobs: 0, runs: [] })

export async function handoverStep(
  core: StoreCore,
  view: RingView,
  handover: Handover,
  before: HandoverProgress,
  timeoutMs: number
): Promise<Step | 'complete'> {
  const hosts = membersOf(view)
  const terms = hashOf([handover.version, epochOfAll(view), ...hosts.map(({ incarnation }) => incarnation)])
  if (!isStable(view)) return { progress: stageAt(terms, -1), waitsFor: unrestOf(view) }
  const progress = before.terms === terms ? before : stageAt(terms, -1)
  const step =
    progress.stage < 0
      ? { progress, waitsFor: await undelivered(core, view, handover, timeoutMs) }
      : await compare(core, view, handover.dc, comparisons, progress, timeoutMs)
  return advanced(step, comparisons)
}

/** One step in bringing `dc` up to date: as the heir of a removed datacenter, or for a repair. The rings must be stable. */
export async function gatheringStep(
  core: StoreCore,
  view: RingView,
  { dc, purpose }: { readonly dc: string; readonly purpose: 'heir' | 'repair' },
  before: HandoverProgress,
  timeoutMs: number
): Promise<Step | 'complete'> {
  const stages = purpose === 'heir' ? gatherings : repairs
  const terms = hashOf([dc, epochOfAll(view), ...membersOf(view).map(({ incarnation }) => incarnation)])
  const progress = before.terms === terms && before.stage >= 0 ? before : stageAt(terms, 0)
  return advanced(await compare(core, view, dc, stages, progress, timeoutMs), stages)
}

function advanced(step: Step, stages: Stages): Step | 'complete' {
  const { terms, stage } = step.progress
  if (step.waitsFor.length > 0) return step
  const next = stages[stage + 1]
  return next === undefined ? 'complete' : { progress: stageAt(terms, stage + 1), waitsFor: [next.text] }
}

/** A datacenter is not closed for a handover that could only wait. Hosts that have just died still seem up, so all are asked. */
export async function obstaclesToBegin(core: StoreCore, view: RingView, timeoutMs: number): Promise<string[]> {
  if (!isStable(view)) return unrestOf(view)
  const { hosts } = await askKeepers(core, membersOf(view), { kind: 'describe-work' }, timeoutMs)
  return hosts.flatMap(({ host, reached }) => (reached ? [] : `${host} to answer`))
}

function unrestOf(view: RingView): string[] {
  const away = awayOf(view).map(({ name, state }) => `${name} (${state}) to be up or removed`)
  return away.length > 0 ? away : ['a ring change to complete']
}

/** The participants, in the same order at every host. */
function membersOf(view: RingView): HostView[] {
  return participantsOf(view).sort((a, b) => a.uid - b.uid)
}

async function undelivered(core: StoreCore, view: RingView, { dc, version }: Handover, timeoutMs: number): Promise<string[]> {
  const closed = membersOf(view).filter(host => host.dc === dc)
  await askKeepers(core, closed, { kind: 'run', kinds: ['replicate', 'handoff'] }, timeoutMs)
  const lists = await Promise.all(closed.map(host => askCoordinators<HintsListed>(core, host, 'list-hints', timeoutMs)))
  return closed.flatMap(({ name }, at) => {
    let left = 0
    for (const list of lists[at]!) {
      if (list?.drainedFor !== version) return `${name} to finish its writes in flight`
      left += (list.owed ?? 0) + list.figures.pending
    }
    return left === 0 ? [] : `${name} to deliver its writes (${left} left)`
  })
}

/** Starts the jobs of a stage, or checks that each has made a complete comparison since. */
async function compare(
  core: StoreCore,
  view: RingView,
  dc: string,
  stages: Stages,
  progress: HandoverProgress,
  timeoutMs: number
): Promise<Step> {
  const { kind, among, text } = stages[progress.stage]!
  const asked = membersOf(view).filter(host => among === 'all' || (host.dc === dc) === (among === 'own'))
  const isStart = progress.jobs === 0
  const { hosts } = await askKeepers(core, asked, { kind: 'describe-work' }, timeoutMs)
  const silent = hosts.flatMap(({ host, reached }) => (reached ? [] : `${host} to answer`))
  if (silent.length > 0) return { progress, waitsFor: silent }
  const items = new Map<string, WorkItem>()
  for (const work of hosts)
    for (const item of work.items) if (item.kind === kind) items.set(pairOf(work.host, item.subject), item)
  const pairs = (kind === 'bridge' ? bridgesOf(view, dc) : [...items.keys()]).sort()
  const again = stageAt(progress.terms, progress.stage)
  const apart = pairs.filter(pair => items.get(pair)?.ready !== true)
  if (apart.length > 0) return { progress: again, waitsFor: apart.map(pair => `${pair} to reach each other`) }
  if (!isStart && progress.jobs !== hashOf(pairs)) return { progress: again, waitsFor: [text] }
  if (isStart) await askKeepers(core, asked, { kind: 'run', kinds: [kind] }, timeoutMs)
  const runs = pairs.map((pair, at) => {
    const item = items.get(pair)!
    // A run in progress began too early.
    const wanted = progress.runs[at] ?? item.runs + (item.state === 'running' ? 2 : 1)
    return (item.last_complete_run ?? (isClean(item) ? item.runs : 0)) >= wanted ? 0 : wanted
  })
  return { progress: { ...progress, jobs: hashOf(pairs), runs }, waitsFor: runs.some(wanted => wanted > 0) ? [text] : [] }
}

/** For hosts up to 0.4.0. There, a run that finds its peer unreachable ends as done, too, but has compared no tree. */
function isClean({ state, unfinished, last_loss: loss, figures }: WorkItem): boolean {
  return state === 'waiting' && unfinished === false && loss?.completed !== false && (figures['trees'] ?? 0) > 0
}

/** The pairs of first owners that compare `dc` with the other datacenters. */
function bridgesOf(view: RingView, dc: string): string[] {
  const pairs = new Set<string>()
  for (let partition = 0; partition < view.partitions; partition++) {
    const firsts = [view, ...(view.others ?? [])].flatMap(ring => ownersOf(ring, partition, 1))
    const closed = firsts.find(host => host.dc === dc)!
    for (const other of firsts) if (other !== closed) pairs.add(pairOf(closed.name, other.name))
  }
  return [...pairs]
}

function pairOf(one: string, other: string): string {
  return [one, other].sort().join(' and ')
}

/** Never 0. */
function hashOf(parts: readonly (string | number)[]): number {
  return (hash32(Buffer.from(parts.join()), 0) >>> 0) + 1
}

export function cursorOf({ terms, stage, jobs, runs }: HandoverProgress): string {
  return [terms, stage + 1, jobs, ...runs].join('.')
}

export function progressOf(cursor: string): HandoverProgress {
  if (cursor === '') return stageAt(0, -1)
  const parts = cursor.split('.')
  const [terms = 0, stage = 0, jobs, ...runs] = parts.map(Number)
  if (jobs === undefined || stage > comparisons.length || !parts.every(part => /^\d{1,10}$/.test(part)))
    throw badRequest('the cursor is not valid: start again without one')
  return { terms, stage: stage - 1, jobs, runs }
}
