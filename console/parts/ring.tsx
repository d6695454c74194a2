import { useContext, useId, useMemo, useState } from 'preact/hooks'
import type { MoveShown } from '../../ops/plans/moves.ts'
import { arcsOf, byOwner, type Owners, partitionLevel, pointAt, type Sector, sectorsOf, slotAt } from '../model/ring-layout.ts'
import { grouped, oneLine } from '../model/text.ts'
import { HostNames, useHostColour } from './host-name.tsx'

/** Distances from the centre, in units of the picture. */
const radius = { picture: 220, names: 208, trouble: 188, outer: 184, inner: 108, moves: 96 }
/** With more hosts than this, the inner bands are too fine to read, and are pale until a host is chosen. */
const boldHostsMax = 10
const letterWidth = 8
const lineHeight = 11
/** Owners that fit into the centre. */
const namedOwnersMax = 4

interface RingProps {
  readonly label: string
  readonly owners: Owners
  readonly reachable: ReadonlySet<string>
  readonly moves?: readonly MoveShown[]
  /** Whether partitions are in the order of their numbers. Default: grouped by owner. */
  readonly isByNumber?: boolean
  /** A host whose replicas stand out. */
  readonly chosen?: string | undefined
  /** A partition to point at. */
  readonly marked?: number | undefined
}

/** One slice for each partition, and one band for each of its owners. The pointer and the arrow keys name a slice's owners. */
export function Ring({ label, owners, reachable, moves = [], isByNumber = false, chosen, marked }: RingProps) {
  const names = useContext(HostNames).join('\n')
  const order = useMemo(() => (isByNumber ? [...owners.keys()] : byOwner(owners, names.split('\n'))), [owners, names, isByNumber])
  const [pointed, point] = useState<number | undefined>()
  const slots = order.length
  const slot = pointed ?? (marked === undefined ? undefined : order.indexOf(marked))
  const partition = slot === undefined ? undefined : order[slot]
  const own = partition === undefined ? [] : (owners[partition] ?? [])
  const lines = own.map(name => `${oneLine(name, 64)}${reachable.has(name) ? '' : ' (away)'}`)
  const gainers = moves.filter(move => move.partition === partition).map(({ host }) => `moves to ${oneLine(host, 64)}`)
  const press = (event: KeyboardEvent): void => {
    const step = stepOf(event.key, slot ?? 0, slots)
    if (step === undefined) return
    event.preventDefault()
    point(((slot ?? 0) + step + slots) % slots)
  }
  return (
    <div
      class="ring"
      role="slider"
      tabIndex={0}
      aria-label={label}
      aria-valuemin={0}
      aria-valuemax={slots - 1}
      aria-valuenow={slot ?? 0}
      aria-valuetext={partition === undefined ? undefined : `Partition ${partition}: ${[...lines, ...gainers].join(', ')}`}
      onKeyDown={press}
      onFocus={() => point(slot ?? 0)}
      onBlur={() => point(undefined)}
      onPointerLeave={({ pointerType }) => pointerType === 'mouse' && point(undefined)}
      onPointerMove={event => point(slotUnder(event, slots))}
      onPointerDown={event => point(slotUnder(event, slots))}
    >
      <svg viewBox={`${-radius.picture} ${-radius.picture} ${2 * radius.picture} ${2 * radius.picture}`} aria-hidden="true">
        <Bands owners={owners} order={order} reachable={reachable} chosen={chosen} />
        <Trouble owners={owners} order={order} reachable={reachable} />
        <Moves moves={moves} order={order} />
        {!isByNumber &&
          sectorsOf(owners, order).map(sector => (
            <SectorName key={sector.host} sector={sector} slots={slots} isAway={!reachable.has(sector.host)} />
          ))}
        {slot !== undefined && <Needle turn={(slot + 0.5) / slots} />}
      </svg>
      <div class="centre" aria-hidden="true">
        {partition !== undefined && <small>partition</small>}
        <strong>{grouped(partition ?? slots)}</strong>
        {(partition === undefined ? ['partitions'] : [...lines, ...gainers].slice(0, namedOwnersMax)).map(line => (
          <small key={line}>{line}</small>
        ))}
      </div>
    </div>
  )
}

function stepOf(key: string, slot: number, slots: number): number | undefined {
  const page = Math.ceil(slots / 16)
  const arrows = { ArrowRight: 1, ArrowUp: 1, ArrowLeft: -1, ArrowDown: -1 }
  const steps: Record<string, number> = { ...arrows, PageUp: page, PageDown: -page, Home: -slot, End: slots - 1 - slot }
  return steps[key]
}

function slotUnder({ clientX, clientY, currentTarget }: PointerEvent, slots: number): number {
  const { x, y, width, height } = (currentTarget as Element).getBoundingClientRect()
  return slotAt(clientX - x - width / 2, clientY - y - height / 2, slots)
}

interface BandProps extends Pick<RingProps, 'owners' | 'reachable' | 'chosen'> {
  readonly order: readonly number[]
}

/** The first owners are outermost. Hosts that are away are hatched. */
function Bands({ owners, order, reachable, chosen }: BandProps) {
  const colourOf = useHostColour()
  const hatch = useId()
  const bands = useMemo(() => {
    const hosts = [...new Set(owners.flat())]
    const depth = Math.max(...owners.map(own => own.length))
    // The band of the first owners is twice as wide as the others.
    const unit = (radius.outer - radius.inner) / (depth + 1)
    return Array.from({ length: depth }, (_, place) => {
      const middle = radius.outer - unit * (place === 0 ? 1 : place + 1.5)
      const slotsOf = (host: string) => [...order.keys()].filter(slot => owners[order[slot]!]![place] === host)
      const width = (place === 0 ? 2 * unit : unit) - 2
      const isFine = place > 0 && hosts.length > boldHostsMax
      return hosts.map(host => ({ host, place, width, isFine, path: arcsOf(slotsOf(host), order.length, middle) }))
    }).flat()
  }, [owners, order])
  return (
    <g>
      <pattern id={hatch} width="6" height="6" patternUnits="userSpaceOnUse" patternTransform="rotate(45)">
        <rect width="6" height="6" opacity="0.2" />
        <rect width="2.5" height="6" />
      </pattern>
      {bands.map(({ host, place, width, isFine, path }) => (
        <path
          key={`${place} ${host}`}
          class={(chosen === undefined ? isFine && reachable.has(host) : host !== chosen) ? 'pale' : undefined}
          style={{ stroke: reachable.has(host) ? `var(${colourOf(host)})` : `url(#${hatch})` }}
          stroke-width={width}
          d={path}
        />
      ))}
    </g>
  )
}

/** Outside the bands: a short mark if a partition lacks a replica, and a long one if it has no quorum. */
function Trouble({ owners, order, reachable }: BandProps) {
  const mark = (level: string, width: number) => {
    const slots = [...order.keys()].filter(slot => partitionLevel(owners[order[slot]!]!, reachable) === level)
    return <path class={`trouble ${level}`} stroke-width={width} d={arcsOf(slots, order.length, radius.trouble + width / 2)} />
  }
  return (
    <g>
      {mark('warn', 4)}
      {mark('bad', 10)}
    </g>
  )
}

/** Inside the bands: the host that gains a partition. The mark grows once the partition is copied. */
function Moves({ moves, order }: { readonly moves: readonly MoveShown[]; readonly order: readonly number[] }) {
  const colourOf = useHostColour()
  const slotOf = new Map(order.map((partition, slot) => [partition, slot]))
  const mark = (host: string, isCopied: boolean) => {
    const own = moves.filter(move => move.host === host && move.copied === isCopied)
    const slots = own.flatMap(({ partition }) => slotOf.get(partition) ?? [])
    const path = arcsOf(slots, order.length, radius.moves)
    return <path style={{ stroke: `var(${colourOf(host)})` }} stroke-width={isCopied ? 14 : 4} d={path} />
  }
  return (
    <g>
      {[...new Set(moves.map(({ host }) => host))].map(host => (
        <g key={host}>
          {mark(host, false)}
          {mark(host, true)}
        </g>
      ))}
    </g>
  )
}

interface SectorProps {
  readonly sector: Sector
  readonly slots: number
  readonly isAway: boolean
}

/** A host's name along its arc. If the name does not fit, its end is written across the arc: that is where names differ. */
function SectorName({ sector: { host, from, to }, slots, isAway }: SectorProps) {
  const turn = (from + to) / 2 / slots
  const room = (2 * Math.PI * radius.names * (to - from)) / slots
  const name = oneLine(host, 64)
  const fits = name.length * letterWidth <= Math.min(room, radius.names)
  const isUpsideDown = fits ? turn > 0.25 && turn < 0.75 : turn > 0.5
  const degrees = 360 * turn - (fits ? 0 : 90) + (isUpsideDown ? 180 : 0)
  return (
    <g>
      <path class="gap" d={`M${pointAt(from / slots, radius.inner)}L${pointAt(from / slots, radius.outer)}`} />
      {room >= lineHeight && (
        <text
          class={`${fits ? '' : 'short'} ${isAway ? 'bad' : ''}`}
          transform={`translate(${pointAt(turn, radius.names)}) rotate(${degrees})`}
        >
          {fits ? name : name.slice(-3).replace(/^.*[-_]/, '')}
        </text>
      )}
    </g>
  )
}

function Needle({ turn }: { readonly turn: number }) {
  const line = `M0 ${-radius.inner + 4}V${-radius.trouble}`
  return (
    <g class="needle" transform={`rotate(${360 * turn})`}>
      <path class="gap" d={line} />
      <path d={line} />
      <circle cy={-radius.trouble - 4} r="5.5" />
    </g>
  )
}
