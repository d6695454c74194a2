import type { HostView, RingView } from '../../actors/ring/ring-view.ts'

/** A change of the cluster as this host saw it, or a notice that it may have missed some. */
export type ClusterEvent =
  | Gap
  | { readonly type: 'ring'; readonly epoch: string; readonly hosts: number }
  | {
      readonly type: 'host'
      readonly host: string
      readonly uid: number
      readonly incarnation: number
      readonly state: string
      readonly before: string | null
    }

/** Events between these times may be missing. */
export interface Gap {
  readonly type: 'gap'
  /** Null if the start is unknown. */
  readonly from: string | null
  readonly to: string
  /**
   * `unknown-id`: the reader's last event was not sent since this host last started. `too-old`: the events after it are no longer
   * kept. `host-stopped`: the host's process was suspended.
   */
  readonly why: 'unknown-id' | 'too-old' | 'host-stopped'
}

/** An event with its id, which increases by one, and the time at which it was seen here. */
export interface SeenEvent {
  readonly id: number
  readonly at: string
  readonly event: ClusterEvent
}

/** Number of events kept for readers that reconnect with the id of the last event they saw. */
export const eventsKeptMax = 256
/** A beat that is this late means that the process was suspended. */
const lateMsMax = 5_000
/** Ids reserved for one life of a host. */
const idsPerLife = 2 ** 21
const lives = 2 ** 31 - 1

/**
 * The number before the first id of a host's life. Ids of different lives and hosts do not overlap, so an id shows where its
 * event was read. All ids are whole numbers that JavaScript represents exactly.
 */
export function idsBegin(random: () => number): number {
  return (1 + Math.floor(random() * lives)) * idsPerLife
}

/** Turns membership into events: it compares each new view of the ring with the previous one. */
export class EventFeed {
  readonly #wallMs: () => number
  readonly #first: number
  readonly #kept: SeenEvent[] = []
  readonly #listeners = new Set<(seen: SeenEvent) => void>()
  #view: RingView | undefined = undefined
  #last: number
  #beatMs: number | undefined = undefined

  /** @param begin see `idsBegin` */
  constructor(wallMs: () => number, begin = 0) {
    this.#wallMs = wallMs
    this.#first = begin
    this.#last = begin
  }

  /**
   * Call about once a second. It detects that this host was suspended, and so may have missed changes that others saw.
   * @param nowMs monotonic
   */
  beat(nowMs: number): void {
    const sinceMs = nowMs - (this.#beatMs ?? nowMs)
    this.#beatMs = nowMs
    if (sinceMs <= lateMsMax) return
    const toMs = this.#wallMs()
    this.#add({ type: 'gap', from: timeOf(toMs - sinceMs), to: timeOf(toMs), why: 'host-stopped' })
  }

  viewChanged(view: RingView): void {
    const before = this.#view
    this.#view = view
    const known = new Map(before?.hosts.map(host => [host.name, host]))
    for (const host of view.hosts) {
      const old = known.get(host.name)
      known.delete(host.name)
      if (old === undefined || isChanged(old, host)) this.#add(hostEvent(host, host.state, old?.state ?? null))
    }
    for (const gone of known.values()) this.#add(hostEvent(gone, 'removed', gone.state))
    if (before?.epoch !== view.epoch) this.#add({ type: 'ring', epoch: view.epoch, hosts: view.hosts.length })
  }

  /**
   * What a reader has to be sent first.
   * @param lastSeen id of the last event that it saw; undefined if it has seen none
   */
  since(lastSeen: number | undefined): { readonly gap: Gap | undefined; readonly events: readonly SeenEvent[] } {
    if (lastSeen === undefined) return { gap: undefined, events: this.#kept }
    const isOwn = lastSeen >= this.#first && lastSeen <= this.#last
    const oldest = this.#kept[0]
    if (isOwn && lastSeen >= (oldest?.id ?? 0) - 1)
      return { gap: undefined, events: this.#kept.filter(seen => seen.id > lastSeen) }
    const to = oldest?.at ?? timeOf(this.#wallMs())
    return { gap: { type: 'gap', from: null, to, why: isOwn ? 'too-old' : 'unknown-id' }, events: this.#kept }
  }

  /** @returns a function that removes the listener */
  listen(listener: (seen: SeenEvent) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  #add(event: ClusterEvent): void {
    const seen = { id: ++this.#last, at: timeOf(this.#wallMs()), event }
    this.#kept.push(seen)
    if (this.#kept.length > eventsKeptMax) this.#kept.shift()
    for (const listener of this.#listeners) listener(seen)
  }
}

function timeOf(ms: number): string {
  return new Date(ms).toISOString()
}

function isChanged(old: HostView, host: HostView): boolean {
  return old.state !== host.state || old.incarnation !== host.incarnation || old.uid !== host.uid
}

function hostEvent({ name, uid, incarnation }: HostView, state: string, before: string | null): ClusterEvent {
  return { type: 'host', host: name, uid, incarnation, state, before }
}
