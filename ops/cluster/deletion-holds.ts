import { floorAgentName } from '../../actors/repair/floors/floor-agent-protocol.ts'
import type { HoldsListed } from '../../actors/repair/hold-protocol.ts'
import { type HostView, hostsOfAll, isReachable, type RingView } from '../../actors/ring/ring-view.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { counted, durationText } from '../../api/wording.ts'
import { addressOf, refTo, threadAddressOf } from '../../bus/bus.ts'
import { type DeletionHold, type HoldCause, joinHolds } from '../../model/deletes/hold.ts'
import { type Advice, adviceOf, type Remedy, way } from '../../model/remedy.ts'
import { wireOfAll, wireOfCheckedChanges } from '../../model/wire-version.ts'
import { answered } from '../host-questions.ts'

/** What holds up purges and expiry in all datacenters. Hosts that do not answer, and those of earlier releases, are left out. */
export async function deletionHoldsOf(core: StoreCore, view: RingView, timeoutMs: number): Promise<DeletionHold[]> {
  const hosts = hostsOfAll(view).filter(host => isReachable(host) && wireOfAll([host]) >= wireOfCheckedChanges)
  const replies = await Promise.all(
    hosts.flatMap(reportersOf).map(to => answered(core.ask<HoldsListed>(refTo(to), { kind: 'list-holds' }, timeoutMs)))
  )
  return joinHolds(replies.flatMap(reply => (reply?.kind === 'holds-listed' ? reply.holds : [])))
}

function reportersOf({ name, threads }: HostView) {
  const erasers = Array.from({ length: threads }, (_, thread) => addressOf(threadAddressOf(name, `data-${thread}`), 'eraser'))
  return [addressOf(threadAddressOf(name, 'system'), floorAgentName), ...erasers]
}

interface HoldWords {
  readonly why: string
  readonly remedy: Remedy
}

type Named = DeletionHold & { readonly host: string }

const repair = way('start a repair', 'carillon repair')

const wordsByCause: Readonly<Record<HoldCause, (hold: Named) => HoldWords>> = {
  restore: ({ bucket }) => ({
    why: `a restore${bucket === undefined ? '' : ` of the bucket ${bucket}`} is open`,
    remedy: [
      way(
        'if the restore is not running, run it again until it completes, or close it and leave it incomplete',
        'carillon restore --close'
      )
    ]
  }),
  host_away: ({ host }) => ({
    why: `${host} is down`,
    remedy: `start ${host}, or replace or remove it if it will not return`
  }),
  ring_changing: () => ({
    why: 'the ring is changing',
    remedy: [way('wait until the change is complete. To see its progress', 'carillon plan')]
  }),
  old_release: ({ host }) => ({ why: `${host} runs a release that cannot erase them`, remedy: `upgrade ${host}` }),
  hints: ({ host }) => ({
    why: `${host} has undelivered hints`,
    remedy: [repair, way('then check that the target hosts of the hints accept writes')]
  }),
  datacenter_behind: ({ host }) => ({
    why: `${host} has writes that have not reached another datacenter`,
    remedy: [
      way('let that datacenter catch up, or remove it if it will not return. To see what it is missing', 'carillon replication')
    ]
  }),
  strays: ({ host }) => ({
    why: `${host} still has records that it no longer owns`,
    remedy: [repair, way(`then check that ${host} can reach the owners, and that they accept writes`)]
  }),
  damage: ({ host }) => ({
    why: `${host} has damaged records`,
    remedy: [repair, way(`then replace the disk of ${host} if the damage persists`)]
  }),
  replicas_differ: () => ({ why: 'the replicas differ', remedy: [repair] }),
  clock: ({ host }) => ({
    why: `the wall clock of ${host} is behind, or has jumped`,
    remedy: 'synchronise the clocks with NTP; a clock that has jumped is trusted again after an hour'
  }),
  no_answer: ({ host }) => ({
    why: `${host} does not answer in time`,
    remedy: `check the load, the disk and the network of ${host}`
  }),
  refused: ({ host, detail }) => ({
    why: `the checks that precede erasing failed on ${host}${detail === undefined ? '' : ` (${detail})`}`,
    remedy: [way(`check the disk and the log of ${host}`, 'carillon log')]
  }),
  unproved: () => ({
    why: 'the owners cannot confirm yet that they have seen all earlier writes',
    remedy: [repair, way('then look for writes that a disk has refused', 'carillon log')]
  })
}

/** A host of a later release may report a cause that this one does not know. */
function wordsOf(hold: DeletionHold): HoldWords {
  if (!Object.hasOwn(wordsByCause, hold.cause))
    return { why: `a host reports ${hold.cause}`, remedy: 'for an explanation, query a host that runs the newest release' }
  return wordsByCause[hold.cause]({ ...hold, host: hold.host ?? 'a host' })
}

/** One sentence for people, without a full stop. */
export function holdText(hold: DeletionHold): string {
  const what = hold.work === 'purge' ? 'tombstones' : 'expired values'
  const where = counted(hold.partitions, 'partition')
  return `${what} have been waiting to be erased for ${durationText(hold.seconds)} in ${where}, because ${wordsOf(hold).why}`
}

export function holdAdvice(hold: DeletionHold): Advice {
  return adviceOf(wordsOf(hold).remedy)
}
