import { grouped } from './text.ts'

/** A number that fits an axis: `0`, `7.4`, `812`, `95k`, `3.1M`. */
export function shortText(value: number): string {
  if (value >= 1e6) return `${(value / 1e6).toFixed(value < 1e7 ? 1 : 0)}M`
  if (value >= 1e4) return `${Math.round(value / 1e3)}k`
  return value === 0 || value >= 10 ? grouped(value) : value.toFixed(1)
}

/** Like `shortText`, for things that are counted. */
export function countText(value: number): string {
  return value < 10 ? grouped(value) : shortText(value)
}

export function rateText(value: number): string {
  return `${shortText(value)}/s`
}

export function millisecondsText(value: number): string {
  return value < 1_000 ? `${shortText(value)} ms` : `${shortText(value / 1_000)} s`
}

export function percentText(value: number): string {
  return `${Math.floor(value)} %`
}

export function coresText(value: number): string {
  return value.toFixed(value < 10 ? 2 : 0)
}
