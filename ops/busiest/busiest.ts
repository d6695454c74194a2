import type { BusiestShown } from '../../actors/membership/host-protocol.ts'
import { type HostView, isReachable } from '../../actors/ring/ring-view.ts'
import { type Load, loadOf } from '../../model/busiest/load-counts.ts'
import { type BusyName, type BusyNames, joinedNames } from '../../model/busiest/load-history.ts'
import { bucketOf, type Key, keyBytesOf } from '../../model/key.ts'
import { limits } from '../../model/limits.ts'
import type { StoreCore } from '../../api/requests/store-core.ts'
import { textOfKey } from '../../api/key-text.ts'
import { answered, askHost } from '../host-questions.ts'

/** Load of one client, bucket or key in one period. */
export interface SharedLoad extends Load {
  /** Share of the total load, 0 to 1. */
  readonly share: number
}

/** A client with its load, as `/api/v1/busiest` shows it. */
export interface BusyClient {
  /** The name that the application gives itself, or else its address. */
  readonly client: string
  /** Where its latest requests came from; empty if `client` is an address. */
  readonly addresses: readonly string[]
  readonly minute: SharedLoad
  readonly hour: SharedLoad
  readonly requests_per_minute: readonly number[]
}

/** Requests for one bucket or key in one period. */
export type SharedRequests = Pick<SharedLoad, 'requests' | 'share'>

export interface BusyBucket {
  readonly bucket: string
  readonly minute: SharedRequests
  readonly hour: SharedRequests
  readonly requests_per_minute: readonly number[]
}

export interface BusyKey extends BusyBucket {
  /** The key, or `key_base64` if it is not text. */
  readonly key?: string
  readonly key_base64?: string
}

/** The main sources of load, on one host or on several together. */
export interface BusiestOfHosts {
  /** Hosts whose load is included. */
  readonly hosts: readonly string[]
  /** Hosts that did not answer; hosts of earlier releases never do. */
  readonly silent: readonly string[]
  /** Load of all clients, whether they are listed or not. */
  readonly total: { readonly minute: Load; readonly hour: Load }
  /** The busiest clients of the last minute, then those of the last hour. */
  readonly clients: readonly BusyClient[]
  /** The same for buckets and keys. If there are many keys, their request counts are estimates. */
  readonly buckets: readonly BusyBucket[]
  readonly keys: readonly BusyKey[]
}

/** Asks the hosts in parallel, so that a silent host does not hold up the others, and adds up their answers. */
export async function busiestOfHosts(core: StoreCore, hosts: readonly HostView[], timeoutMs: number): Promise<BusiestOfHosts> {
  const asked = hosts.filter(isReachable).map(({ name }) => name)
  const replies = await Promise.all(asked.map(async host => [host, await busiestOf(core, host, timeoutMs)] as const))
  const reports = replies.flatMap(([host, shown]) => (shown === undefined ? [] : [{ host, ...shown }]))
  const joined = (kind: keyof BusiestShown): BusyNames =>
    joinedNames(
      reports.map(each => each[kind]),
      limits.busiestShown
    )
  const clients = joined('clients')
  return {
    hosts: reports.map(({ host }) => host),
    silent: replies.flatMap(([host, shown]) => (shown === undefined ? [host] : [])),
    total: { minute: clients.minute, hour: clients.hour },
    clients: busiestFirst(clients).map(({ name, places, per_minute, ...load }) => ({
      client: name,
      addresses: places,
      ...sharesOf(load, clients),
      requests_per_minute: per_minute
    })),
    buckets: requestsOf(joined('buckets')).map(({ name, ...load }) => ({ bucket: name, ...load })),
    keys: requestsOf(joined('keys')).map(({ name, ...load }) => ({
      bucket: bucketOf(name as Key),
      ...shownKey(name as Key),
      ...load
    }))
  }
}

function shownKey(key: Key): Pick<BusyKey, 'key' | 'key_base64'> {
  const bytes = keyBytesOf(key)
  const text = textOfKey(bytes)
  return text === undefined ? { key_base64: bytes.toString('base64') } : { key: text }
}

function requestsOf(all: BusyNames) {
  return busiestFirst(all).map(({ name, per_minute, ...load }) => {
    const { minute, hour } = sharesOf(load, all)
    const shown = ({ requests, share }: SharedRequests): SharedRequests => ({ requests, share })
    return { name, minute: shown(minute), hour: shown(hour), requests_per_minute: per_minute }
  })
}

function busiestOf(core: StoreCore, host: string, timeoutMs: number): Promise<BusiestShown | undefined> {
  return answered(askHost(core, host, { kind: 'read-busiest' }, 'host-busiest', timeoutMs))
}

function busiestFirst({ names }: BusyNames): readonly BusyName[] {
  return names.toSorted((one, other) => loadOf(other.minute) - loadOf(one.minute) || loadOf(other.hour) - loadOf(one.hour))
}

function sharesOf(load: Pick<BusyName, 'minute' | 'hour'>, all: Pick<BusyNames, 'minute' | 'hour'>) {
  const shared = (period: 'minute' | 'hour'): SharedLoad => {
    const whole = loadOf(all[period])
    return { ...load[period], share: whole === 0 ? 0 : Math.round((1_000 * loadOf(load[period])) / whole) / 1_000 }
  }
  return { minute: shared('minute'), hour: shared('hour') }
}
