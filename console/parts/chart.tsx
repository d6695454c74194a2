import { useEffect, useRef, useState } from 'preact/hooks'
import type uPlot from 'uplot'

export interface ChartLine {
  readonly name: string
  readonly values: readonly (number | null)[]
}

interface ChartProps {
  readonly title: string
  /** In seconds since 1970. */
  readonly times: readonly number[]
  /** At most three. */
  readonly lines: readonly ChartLine[]
  readonly textOf: (value: number) => string
  /** The y-axis extends to at least this value, even if the lines stay below it. */
  readonly least: number
}

const height = 160
/** Allowed steps of the time axis, in minutes. */
const minutes = [1, 2, 5, 10, 15, 30, 60]
const dashes: readonly (readonly number[])[] = [[], [6, 4], [2, 3]]

/** A line chart over time. The latest values are also shown as text. */
export function Chart({ title, times, lines, textOf, least }: ChartProps) {
  const container = useRef<HTMLDivElement>(null)
  const [plot, setPlot] = useState<uPlot | undefined>()
  const names = lines.map(({ name }) => name).join('\n')
  useEffect(() => {
    const target = container.current
    if (target === null) return undefined
    let instance: uPlot | undefined
    let isDisposed = false
    // Load uPlot only when the first chart is shown.
    void import('uplot').then(({ default: Plot }) => {
      if (isDisposed) return
      instance = new Plot(optionsOf(target, names.split('\n'), textOf, least), [[]], target)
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
  }, [names, textOf, least])
  useEffect(() => {
    plot?.setData([[...times], ...lines.map(({ values }) => [...values])])
  }, [plot, times, lines])
  return (
    <figure>
      <figcaption>
        <strong>{title}</strong>
        {lines.map(({ name, values }, index) => {
          const value = values.findLast(each => each !== null)
          return (
            <span key={name} class={`line line-${index}`}>
              {name} {value === undefined || value === null ? '–' : textOf(value)}
            </span>
          )
        })}
      </figcaption>
      <div ref={container} aria-hidden="true" />
    </figure>
  )
}

function optionsOf(
  target: HTMLElement,
  names: readonly string[],
  textOf: (value: number) => string,
  least: number
): uPlot.Options {
  const colour = (name: string) => (): string => getComputedStyle(target).getPropertyValue(name)
  const axis = {
    stroke: colour('--muted'),
    grid: { stroke: colour('--line'), width: 1 },
    ticks: { show: false },
    font: '12px system-ui, sans-serif'
  }
  return {
    width: target.clientWidth,
    height,
    legend: { show: false },
    cursor: { show: false },
    scales: { y: { range: (_plot, _min, max) => [0, Math.max(least, (max ?? 0) * 1.1)] } },
    axes: [
      { ...axis, size: 28, incrs: minutes.map(count => 60 * count), values: (_plot, times) => times.map(clockText) },
      { ...axis, size: 76, values: (_plot, values) => values.map(textOf) }
    ],
    series: [
      {},
      ...names.map((label, index) => ({
        label,
        stroke: colour(index === 0 ? '--accent' : '--text'),
        width: 1.5,
        dash: [...(dashes[index] ?? [])],
        points: { show: false }
      }))
    ]
  }
}

function clockText(seconds: number): string {
  const at = new Date(seconds * 1_000)
  return `${String(at.getHours()).padStart(2, '0')}:${String(at.getMinutes()).padStart(2, '0')}`
}
