import { FeedMarks, marksOf, placeAt, type ReadonlyMarks } from '../../model/feed-marks.ts'
import { bucketOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { Behaviour, TimerId } from '../../runtime/actor.ts'
import type { Refused } from '../coordinator/coordinator-protocol.ts'
import type { ChangeList } from '../vnode/changes/change-list.ts'
import type { ListerResources } from '../vnode/shared/store-resources.ts'
import { ChangeCounts } from './change-counts.ts'
import { earlierReplyOf, marksIn } from './earlier-lists.ts'
import { ExpiryWatch } from './expiry-watch.ts'
import type { GroupsListed } from './groups/group-protocol.ts'
import { lend, ListAdoption } from './list-adoption.ts'
import { ListEviction } from './list-eviction.ts'
import type {
  AdoptLists,
  BucketDropped,
  ChangeSettled,
  CountChanges,
  DescribeList,
  LendReply,
  LendRequest,
  ListChanges,
  ListNotes,
  ResetLists
} from './list-protocol.ts'
import { ListReset } from './list-reset.ts'
import { ListUpkeep } from './list-upkeep.ts'
import { encodeNotes, type ListedPage, needsOtherMarks, pageFor, placeFor, type Wanted } from './listed-changes.ts'
import { type ListerContext, type ListerStep, type Progress, waitsForNotes } from './lister-context.ts'

export type ChangeListerMessage =
  | ListNotes
  | ListChanges
  | CountChanges
  | DescribeList
  | AdoptLists
  | LendRequest
  | LendReply
  | ChangeSettled
  | BucketDropped
  | ResetLists
  | GroupsListed
  | Refused
  | ListerStep

interface Asked extends Wanted {
  readonly request: ListNotes | ListChanges
  readonly bucket: string
  readonly marks: FeedMarks
  /** Whether the feed begins now. It gets no notes, and waits until it is stored that the bucket is followed. */
  readonly isNew: boolean
}

interface State {
  /** Requests that wait for changes, and their ids by bucket. */
  readonly waiting: Map<number, { readonly asked: Asked; readonly timer: TimerId }>
  readonly waitingIn: Map<string, Set<number>>
  requests: number
  /** When waiting requests were last looked at; Infinity while a `gathered` is to come. */
  wokenMs: number
  /** The kinds of the periodic steps that are to come. They pause while no bucket is followed. */
  readonly periodic: Set<'expiries' | 'upkeep'>
  readonly expiries: ExpiryWatch
  readonly upkeep: ListUpkeep
  readonly eviction: ListEviction
  readonly counts: ChangeCounts
  readonly reset: ListReset
  adoption: ListAdoption | undefined
}

/** A change is reported at once, unless another was within this time. A message costs more than a change. */
const gatherMs = 4
/** Maximum number of waiting requests. Further requests are answered at once. */
const waitingMax = 4_096
const waitMsMax = 30_000
/** How long a new feed waits for the disk. If the list is lost after all, the feed notices that. */
const saveMsMax = 800
/** How often to look for values that have expired, and for lists that need upkeep. */
const periodMs = 500

/** Keeps the lists of changes of its data thread, and reads them for the feed servers of all hosts. */
export const changeLister: Behaviour<State, ChangeListerMessage, undefined, ListerResources> = {
  kind: 'change-lister',

  start(_, context) {
    const { changes } = context.resources.shared
    const { metrics } = context
    changes.open(context)
    metrics.observe('change_lists', 'Lists of changes: one for each followed bucket and data thread', () => changes.size)
    metrics.observe('change_list_bytes', 'Bytes of the lists of changes', () => changes.bytes)
    const state: State = {
      waiting: new Map(),
      waitingIn: new Map(),
      requests: 0,
      wokenMs: Number.NEGATIVE_INFINITY,
      periodic: new Set(),
      expiries: new ExpiryWatch(),
      upkeep: new ListUpkeep(metrics),
      eviction: new ListEviction(metrics),
      counts: new ChangeCounts(),
      reset: new ListReset(),
      adoption: undefined
    }
    startPeriodic(state, context)
    return state
  },

  receive(state, message, context) {
    switch (message.kind) {
      case 'list-notes':
      case 'list-changes':
        return state.reset.isPaused(context) ? undefined : handleRequest(state, message, context)
      case 'change-settled':
        return gather(state, context)
      case 'gathered':
        return wake(state, context)
      case 'due':
        return answerWaiting(state, message.id, true, context)
      case 'describe-list':
        return describe(message, context)
      case 'count-changes':
        return state.counts.begin(message, context)
      case 'count':
        return state.counts.step(message, context)
      case 'expiries':
        return repeat(state, message.kind, state.expiries.step(message, context), context)
      case 'upkeep':
        // This finds a change whose vnode crashed before it could send `change-settled`.
        gather(state, context)
        state.eviction.look(context)
        return repeat(state, message.kind, state.upkeep.step(message, context), context)
      case 'groups-listed':
      case 'refused':
        return state.eviction.receive(message, context)
      case 'bucket-dropped':
        return context.resources.shared.changes.held(message.bucket)?.save({ isDropped: true }, undefined, context)
      case 'name-lists':
      case 'lend-notes':
        return state.reset.isPaused(context) ? undefined : lend(message, context)
      case 'reset-lists':
        // Notes of a former list may be on their way. The next reminder begins the adoption again.
        if (message.step === 'replace') state.adoption = undefined
        return state.reset.receive(message, context)
      case 'adopt-lists':
        if (state.adoption?.continues(message) !== true) state.adoption = new ListAdoption(message, context)
        return state.adoption.remind(message, context)
      case 'adopt':
      case 'lists-named':
      case 'notes-lent':
        state.adoption?.receive(message, context)
        return startPeriodic(state, context)
    }
  },

  summary: state => ({ waiting: state.waiting.size })
}

function handleRequest(state: State, request: ListNotes | ListChanges, context: ListerContext): void {
  const { prefix, rememberedMs } = request
  const bucket = bucketOf(prefix)
  const list = context.resources.shared.changes.follow(bucket, 0, context)
  startPeriodic(state, context)
  const given = request.kind === 'list-changes' ? marksIn(request) : request.marks && marksOf(request.marks)
  const marks = given ?? new FeedMarks([placeAt(list.id, list.end)])
  const { after } = placeFor(list, marks, context)
  if (waitsForNotes(list, after, limits.feedChangesMax, request, context)) return
  const asked = { request, bucket, prefix, marks, isNew: given === undefined, recordsAfterMs: context.now() - rememberedMs }
  const waitMs = asked.isNew ? saveMsMax : Math.min(request.waitMs, waitMsMax)
  if (answer(asked, list, waitMs === 0 || state.waiting.size >= waitingMax, context)) return
  const id = ++state.requests
  state.waiting.set(id, { asked, timer: context.after(waitMs, { kind: 'due', id }) })
  state.waitingIn.set(bucket, (state.waitingIn.get(bucket) ?? new Set<number>()).add(id))
}

/** @returns false if there is nothing to report yet */
function answer(asked: Asked, list: ChangeList, isDue: boolean, context: ListerContext): boolean {
  const { request, marks, isNew } = asked
  if (isNew && list.isSaving && !isDue) return false
  const page = isNew ? firstPageOf(list, marks) : pageFor(asked, list, context)
  if (request.kind === 'list-notes' && request.isPartial === true && needsOtherMarks(page)) {
    context.send(request.replyTo, { kind: 'marks-needed' })
    return true
  }
  const { notes, from, to, lack, isMore } = page
  const isAsExpected = marks.placeIn(list.id)?.after === from
  if (!isNew && !isDue && notes.length === 0 && !isMore && isAsExpected) {
    // Notes of other prefixes are not looked at again.
    if (lack === undefined) marks.set(placeAt(list.id, to))
    return false
  }
  const wallMs = context.wallMs()
  const minter = context.resources.shared.changes.minter()
  if (request.kind === 'list-changes') context.send(request.replyTo, earlierReplyOf(request, page, list, wallMs))
  else
    context.send(request.replyTo, {
      kind: 'notes-listed',
      list: list.id,
      to,
      lack,
      isMore,
      frame: encodeNotes(notes),
      minter,
      wallMs
    })
  return true
}

function describe({ bucket, replyTo }: DescribeList, context: ListerContext): void {
  const list = context.resources.shared.changes.find(bucket, context)
  if (list === undefined) return context.send(replyTo, { kind: 'list-described' })
  const { id, from, runs, formers } = list.head
  context.send(replyTo, { kind: 'list-described', head: { id, from, runs, ...(formers && { formers }) }, end: list.end })
}

function firstPageOf({ id, end }: ChangeList, marks: ReadonlyMarks): ListedPage {
  const at = marks.placeIn(id)?.after ?? end
  return { notes: [], from: at, to: at, lack: undefined, isMore: false }
}

function answerWaiting(state: State, id: number, isDue: boolean, context: ListerContext): void {
  const waiting = state.waiting.get(id)
  if (waiting === undefined) return
  const { bucket } = waiting.asked
  if (!answer(waiting.asked, context.resources.shared.changes.follow(bucket, 0, context), isDue, context)) return
  if (!isDue) context.cancel(waiting.timer)
  state.waiting.delete(id)
  const ids = state.waitingIn.get(bucket)!
  if (ids.delete(id) && ids.size === 0) state.waitingIn.delete(bucket)
}

function gather(state: State, context: ListerContext): void {
  if (state.wokenMs === Number.POSITIVE_INFINITY || !context.resources.shared.changes.hasUnread) return
  const delayMs = state.wokenMs + gatherMs - context.now()
  if (delayMs <= 0) return wake(state, context)
  state.wokenMs = Number.POSITIVE_INFINITY
  context.after(delayMs, { kind: 'gathered' })
}

/** Only feeds of the buckets that have changed cost anything. */
function wake(state: State, context: ListerContext): void {
  state.wokenMs = context.now()
  for (const bucket of context.resources.shared.changes.takeUnread())
    for (const id of state.waitingIn.get(bucket) ?? []) answerWaiting(state, id, false, context)
}

function startPeriodic(state: State, context: ListerContext): void {
  if (state.periodic.size === 2 || !context.resources.shared.changes.isInUse) return
  for (const kind of ['expiries', 'upkeep'] as const) if (!state.periodic.has(kind)) context.after(0, { kind })
  state.periodic.add('expiries').add('upkeep')
}

function repeat(state: State, kind: 'expiries' | 'upkeep', progress: Progress, context: ListerContext): void {
  if (progress === 'waits') return
  if (progress === 'more') context.background(kind === 'expiries' ? 'expiry' : 'changes', { kind })
  else if (context.resources.shared.changes.isInUse) context.after(periodMs, { kind })
  else state.periodic.delete(kind)
}
