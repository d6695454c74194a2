import type { HostRoom } from '../../model/load/room-gauge.ts'
import { type Degradation, DiskHealth, diskTerms } from '../../model/membership/disk-health.ts'
import type { Behaviour } from '../../runtime/actor.ts'
import { untilNextMs } from '../../runtime/time/clock.ts'
import type { RecordReader } from '../../storage/record-store.ts'
import type { RingNews } from '../ring/ring-news.ts'
import { hostNamed, hostsOfAll } from '../ring/ring-view.ts'
import { announceDegradation, degradationRenewalMs, ringLeaseMs } from './ring-keeper-protocol.ts'

/** What the watcher reads of its data thread. */
interface WatcherResources {
  readonly store: Pick<RecordReader, 'figures'>
  readonly shared: { readonly ring: { readonly news?: RingNews | undefined }; readonly room: Readonly<HostRoom> }
}

interface WatcherState {
  readonly health: DiskHealth
  reportedMs: number
}

/** Time between two looks at a quiet disk. A sole host looks less often, since no other could take its requests. */
const quietLookMs = 500
const withoutRoom: Degradation = Object.freeze({ cause: 'disk_full', isFull: true })

/**
 * Watches the commit log of its data thread, and tells the ring keeper of every host while the disk is slow, hangs or declines
 * values. The report does not travel by gossip, because gossip and the main thread can wait for the same disk.
 */
export const diskWatcher: Behaviour<WatcherState, { readonly kind: 'look' }, undefined, WatcherResources> = {
  kind: 'disk-watcher',

  start(_, context) {
    context.after(quietLookMs, { kind: 'look' })
    return { health: new DiskHealth(), reportedMs: 0 }
  },

  receive(state, message, context) {
    const { health } = state
    const { store, shared } = context.resources
    const { openOperation, backlogShare } = store.figures()
    const view = shared.ring.news?.view
    const hosts = view === undefined ? [] : hostsOfAll(view)
    const before = health.degradation
    const nowMs = context.now()
    health.look(openOperation, backlogShare, nowMs)
    context.after(health.isAlert ? diskTerms.lookMs : untilNextMs(nowMs, hosts.length > 1 ? quietLookMs : ringLeaseMs), message)

    const isDeclining = shared.room.declinesValues && health.degradation?.cause !== 'disk_hangs'
    const degradation = isDeclining ? withoutRoom : health.degradation
    if (degradation === undefined || (health.degradation === before && nowMs - state.reportedMs < degradationRenewalMs)) return
    const uid = hostNamed(view, context.host)?.uid
    if (uid === undefined) return
    state.reportedMs = nowMs
    announceDegradation(uid, degradation, hosts, context)
  },

  summary: ({ health }) => ({ degraded: health.degradation?.cause ?? null })
}
