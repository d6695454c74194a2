import { useEffect, useRef, useState } from 'preact/hooks'
import type uPlot from 'uplot'
import { bytesText } from '../../api/wording.ts'
import type { Measure } from '../model/host-figures.ts'
import { timeText } from '../model/text.ts'
import { hostNow } from '../requests.ts'

export interface ChartLine {
  readonly name: string
  /** Name of a CSS property. */
  readonly colour: string
  /** 0 for a solid line, 1 for a dashed and 2 for a dotted one. */
  readonly dash: number
  readonly values: readonly (number | null)[]
}

interface ChartProps {
  readonly measure: Measure
  /** In seconds since 1970. */
  readonly times: readonly number[]
  readonly lines: readonly ChartLine[]
}

const height = 132
/** Allowed steps of the time axis, in minutes. */
const minutes = [1, 2, 5, 10, 15, 30, 60]
const byteSteps = Array.from({ length: 50 }, (_, power) => 2 ** power)
/** Without steps of 2.5, whose labels would be rounded to wrong values. */
const roundSteps = Array.from({ length: 16 }, (_, power) => [1, 2, 5].map(step => (step * 10 ** power) / 100)).flat()
const dashes: readonly (readonly number[])[] = [[], [6, 4], [2, 3]]
const arrows: Readonly<Record<string, number>> = { ArrowLeft: -1, ArrowRight: 1 }

/** A line chart over time. Its legend has the latest values, or those at the time that the pointer or the arrow keys choose. */
export function Chart({ measure, times, lines }: ChartProps) {
  const [chosen, choose] = useState<number | undefined>()
  const [container, plot] = usePlot({ measure, times, lines }, choose)
  const at = Math.min(chosen ?? Infinity, times.length - 1)
  const time = timeText(1_000 * (times[at] ?? 0), hostNow())
  const textOf = ({ values }: ChartLine): string => (typeof values[at] === 'number' ? measure.textOf(values[at]) : '–')
  const step = (event: KeyboardEvent): void => {
    const next = event.key in arrows ? times[at + arrows[event.key]!] : undefined
    if (next !== undefined) plot?.setCursor({ left: plot.valToPos(next, 'x'), top: 0 })
  }
  return (
    <figure class="card" aria-label={measure.title}>
      <figcaption>
        <strong>{measure.title}</strong>
        {chosen !== undefined && <time>{time}</time>}
      </figcaption>
      <div
        ref={container}
        class="plot"
        role="slider"
        tabIndex={0}
        aria-label="Time"
        aria-valuemax={times.length - 1}
        aria-valuenow={at}
        aria-valuetext={[time, ...lines.map(line => `${line.name} ${textOf(line)}`)].join(', ')}
        onKeyDown={step}
        onBlur={() => plot?.setCursor({ left: -10, top: -10 })}
      />
      <p class="legend">
        {lines.map(line => (
          <span key={line.name} class={`line line-${line.dash}`} style={{ '--host': `var(${line.colour})` }}>
            {line.name} <b>{textOf(line)}</b>
          </span>
        ))}
      </p>
    </figure>
  )
}

function usePlot({ measure, times, lines }: ChartProps, choose: (at: number | undefined) => void) {
  const container = useRef<HTMLDivElement>(null)
  const [plot, setPlot] = useState<uPlot | undefined>()
  const looks = lines.map(({ colour, dash }) => `${colour} ${dash}`).join()
  useEffect(() => {
    const target = container.current
    if (target === null) return undefined
    let instance: uPlot | undefined
    let isDisposed = false
    // Load uPlot only when the first chart is shown.
    void import('uplot').then(({ default: Plot }) => {
      if (isDisposed) return
      const hooks = { setCursor: [({ cursor }: uPlot) => choose(cursor.idx ?? undefined)] }
      instance = new Plot({ ...optionsOf(target, measure, lines), hooks }, [[], ...lines.map(() => [])], target)
      setPlot(instance)
    })
    const resizeObserver = new ResizeObserver(() => instance?.setSize({ width: target.clientWidth, height }))
    resizeObserver.observe(target)
    const scheme = matchMedia('(prefers-color-scheme: dark)')
    const redraw = (): void => instance?.redraw(false, true)
    scheme.addEventListener('change', redraw)
    return () => {
      isDisposed = true
      resizeObserver.disconnect()
      scheme.removeEventListener('change', redraw)
      instance?.destroy()
    }
  }, [looks, measure])
  useEffect(() => {
    // If a line was added or removed, its plot is still being made.
    if (plot?.series.length === lines.length + 1) plot.setData([[...times], ...lines.map(({ values }) => [...values])])
  }, [plot, times, lines])
  return [container, plot] as const
}

function optionsOf(target: HTMLElement, { textOf, least }: Measure, lines: readonly ChartLine[]): uPlot.Options {
  const colour = (name: string) => (): string => getComputedStyle(target).getPropertyValue(name)
  const axis = {
    stroke: colour('--muted'),
    grid: { stroke: colour('--line'), width: 1 },
    ticks: { show: false },
    font: '11px system-ui, sans-serif'
  }
  return {
    width: target.clientWidth,
    height,
    padding: [8, 18, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, points: { size: 7 }, sync: { key: 'time' } },
    scales: { y: { range: (_plot, _min, max) => [0, Math.max(least, (max ?? 0) * 1.1)] } },
    axes: [
      { ...axis, size: 22, incrs: minutes.map(count => 60 * count), values: (_plot, times) => times.map(clockText) },
      {
        ...axis,
        size: 60,
        space: 24,
        incrs: textOf === bytesText ? byteSteps : roundSteps,
        values: (_plot, values) => values.map(value => textOf(value).replace(/\.0+(?!\d)/, ''))
      }
    ],
    series: [
      {},
      ...lines.map(line => ({
        stroke: colour(line.colour),
        width: 1.5,
        dash: [...(dashes[line.dash] ?? [])],
        points: { show: false, size: 3, filter: lonePoints }
      }))
    ]
  }
}

/** Values without a neighbour, which no line would show. */
function lonePoints({ data }: uPlot, series: number): number[] {
  const has = (at: number): boolean => typeof data[series]?.[at] === 'number'
  return Array.from(data[0], (_, at) => at).filter(at => has(at) && !has(at - 1) && !has(at + 1))
}

function clockText(seconds: number): string {
  const at = new Date(seconds * 1_000)
  return `${String(at.getHours()).padStart(2, '0')}:${String(at.getMinutes()).padStart(2, '0')}`
}
