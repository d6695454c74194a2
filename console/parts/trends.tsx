import { useContext } from 'preact/hooks'
import { bytesText } from '../../api/wording.ts'
import type { BucketSizes } from '../../ops/buckets/bucket-sizes.ts'
import type { ClusterShown } from '../../ops/cluster/cluster.ts'
import { filesOf, filesText } from '../../ops/cluster/host-states.ts'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import { IsEmbedded } from '../embedded.ts'
import { WatchedCluster } from '../health.ts'
import { seenHistories } from '../histories.ts'
import { shortText } from '../model/figure-text.ts'
import { joinedFigure, jointTimes, type Measure, measures } from '../model/host-figures.ts'
import { mayOperate } from '../model/rights.ts'
import { counted, grouped } from '../model/text.ts'
import { clusterPath } from '../paths.ts'
import { usePoll } from '../polling.ts'
import { useRights } from '../rights.ts'
import { Tile } from './card.tsx'

/** Five minutes. */
const pointsMax = 30
/** Counting keys asks every partition. */
const keysPolling = { everyMs: 10_000, timeoutMs: 15_000 }
/** Hosts keep no history of the number of keys, so the page remembers the counts that it has seen. */
let keyCounts: readonly { readonly atMs: number; readonly keys: number }[] = []

/** The cluster's main figures, each with its last minutes. `live` gives the size of the data until a host has recorded it. */
export function Trends({ live }: { readonly live: HostHistoryShown | undefined }) {
  const histories = useContext(WatchedCluster)?.figures ?? []
  const past = seenHistories.get()
  const isOperator = mayOperate(useRights())
  // The history lags behind the table of hosts.
  const { bytes, sized } = filesOf(usePoll<ClusterShown>(clusterPath).value?.hosts ?? [])
  const files = useContext(IsEmbedded) ? 'all files of the store' : filesText(sized)
  return (
    <div class="tiles">
      <MeasureTile measure={measures.requests} histories={histories} past={past} />
      <MeasureTile measure={measures.latency} histories={histories} past={past} />
      <MeasureTile measure={measures.errors} histories={histories} past={past} />
      {isOperator && <KeysTile />}
      <MeasureTile
        measure={measures.data}
        histories={live === undefined ? histories : [live]}
        past={live === undefined ? past : [live]}
        remark={files}
        value={sized === 0 ? undefined : bytes}
      />
    </div>
  )
}

interface TileProps {
  readonly measure: Measure
  readonly histories: readonly HostHistoryShown[]
  /** What the trend is drawn from, if that includes hosts that no longer answer. */
  readonly past?: readonly HostHistoryShown[]
  /** The default names the first two parts of the measure. */
  readonly remark?: string
  /** Replaces the latest value of the histories. */
  readonly value?: number | undefined
}

/** A measure of one host, or of several together. */
export function MeasureTile({
  measure: { title, textOf, least, joining, parts, read },
  histories,
  past = histories,
  remark,
  value: current
}: TileProps) {
  const times = jointTimes(histories).slice(-pointsMax)
  const now = (reading: Measure['read']): string => {
    const [value] = joinedFigure(histories, times.slice(-1), reading, joining)
    return typeof value === 'number' ? textOf(value) : '–'
  }
  const named = Object.entries(parts).flatMap(([name, part]) => (now(part) === '–' ? [] : `${name} ${now(part)}`))
  return (
    <Tile title={title} value={current === undefined ? now(read) : textOf(current)}>
      <small>{remark ?? named.slice(0, 2).join(' · ')}</small>
      <Spark values={joinedFigure(past, times, read, joining)} least={least} />
    </Tile>
  )
}

function KeysTile() {
  const { value, valueAtMs: atMs, failure } = usePoll<Partial<BucketSizes>>('api/v1/buckets?sizes=true', keysPolling)
  const { sizes = [], coverage = 0 } = failure === undefined ? (value ?? {}) : {}
  const sum = (name: 'keys' | 'bytes'): number => sizes.reduce((total, size) => total + size[name], 0)
  const keys = sum('keys')
  if (coverage === 1 && keyCounts.at(-1)?.atMs !== atMs)
    keyCounts = [...keyCounts, { atMs, keys }].filter(count => count.atMs > atMs - pointsMax * keysPolling.everyMs)
  const count = `${coverage < 1 ? '≥ ' : ''}${keys < 1e6 ? grouped(keys) : shortText(keys)}`
  const uncounted = value === undefined && failure === undefined ? 'not counted yet' : 'cannot be counted now'
  return (
    <Tile title="Keys" value={coverage === 0 ? '–' : count}>
      <small>{coverage === 0 ? uncounted : `${bytesText(sum('bytes'))} in ${counted(sizes.length, 'bucket')}`}</small>
      <Spark values={keyCounts.map(count => count.keys)} least={1} />
    </Tile>
  )
}

/** A small line from zero up, without axes. It skips missing values. */
function Spark({ values, least }: { readonly values: readonly (number | null)[]; readonly least: number }) {
  const drawn = values.length === 1 ? [...values, ...values] : values
  const top = Math.max(least, ...drawn.map(value => 1.1 * (value ?? 0)))
  const points = drawn.flatMap((value, at) => (value === null ? [] : [[at, 1 - value / top] as const]))
  const [first, last] = [points[0], points.at(-1)]
  return (
    <svg class="spark" viewBox={`0 0 ${Math.max(1, drawn.length - 1)} 1`} preserveAspectRatio="none" aria-hidden="true">
      {first && last && <polygon points={`${first[0]},1 ${points.join(' ')} ${last[0]},1`} />}
      <polyline points={points.join(' ')} />
    </svg>
  )
}
