import { setTimeout as wait } from 'node:timers/promises'
import { limits } from '../../model/limits.ts'
import { median } from '../peers/figures.ts'
import { drive, type Work } from '../peers/load.ts'
import { failuresOf } from '../targets/paced-load.ts'
import type { Backlog, MeasuredStore } from './measured-store.ts'

const sampleMs = 250
/** How much longer a run may take, until the table has taken two segments. */
const overtimeMsMax = 120_000
/** The load waits at this backlog, before the store would refuse it. */
const backlogBytesMax = 0.75 * limits.memoryTableBytesMax
/** At least what a set takes in the memory table apart from its value. */
const entryBytesMax = 400
const inFlightMax = Object.freeze({ sets: 512, bytes: 4e6 })

export interface Sample extends Backlog {
  readonly ms: number
  /** Sets acknowledged so far. */
  readonly sets: number
}

export interface Times {
  readonly warmUpSeconds: number
  readonly seconds: number
}

/** Sets as fast as the store answers, but each sample of the backlog allows only as many sets as still fit. */
export async function highestRate(measured: MeasuredStore, set: Work, valueBytes: number, { warmUpSeconds, seconds }: Times) {
  const fromMs = performance.now() + warmUpSeconds * 1_000
  const samples: Sample[] = []
  const counts = { begun: 0, allowed: 0, sets: 0, failed: 0, heldSamples: 0, falls: 0 }
  const sample = async (): Promise<void> => {
    await wait(sampleMs)
    const { sets, failed } = counts
    const [ms, backlog] = [performance.now(), await measured.backlog()]
    if (Number.isNaN(backlog.bytes)) return
    if (samples.length > 0 && counts.begun >= counts.allowed) counts.heldSamples++
    if (ms >= fromMs && backlog.bytes < (samples.at(-1)?.bytes ?? 0)) counts.falls++
    samples.push({ ms, sets, ...backlog })
    counts.allowed = sets + failed + (backlogBytesMax - backlog.bytes) / (valueBytes + entryBytesMax)
  }
  let sampled = sample()
  const isOver = (): boolean => performance.now() > fromMs + seconds * 1_000 + (counts.falls < 2 ? overtimeMsMax : 0)
  const heldSet = async (): Promise<void> => {
    while (counts.begun >= counts.allowed) {
      if (isOver()) return
      await sampled
    }
    counts.begun++
    await set().catch((error: unknown) => {
      counts.failed++
      throw error
    })
    counts.sets++
  }
  const inFlight = Math.min(inFlightMax.sets, Math.ceil(inFlightMax.bytes / valueBytes))
  const load = drive(heldSet, { inFlight, rate: 0, seconds: Number.POSITIVE_INFINITY }, undefined, isOver)
  for (await sampled; !isOver(); await sampled) sampled = sample()
  return {
    ...sustainedIn(samples, fromMs),
    held_percent: (100 * counts.heldSamples) / samples.length,
    ...failuresOf([await load])
  }
}

/**
 * Sets that only added to the backlog do not count. The backlog falls by whole segments, so the span is from its first fall after
 * `fromMs` to its last. With fewer than two falls, there is no rate.
 */
export function sustainedIn(samples: readonly Sample[], fromMs: number) {
  const steps = samples
    .slice(1)
    .map((to, at) => ({ to, bytes: to.bytes - samples[at]!.bytes, writes: to.writes - samples[at]!.writes }))
  const setBytes = median(steps.filter(step => step.bytes > 0 && step.writes > 0).map(step => step.bytes / step.writes))
  const falls = steps.filter(step => step.to.ms >= fromMs && step.bytes < 0)
  if (falls.length < 2) return { falls: falls.length }
  const [first, last] = [falls[0]!.to, falls.at(-1)!.to]
  const [sets, seconds] = [last.sets - first.sets, (last.ms - first.ms) / 1_000]
  return {
    sustained_per_second: (sets - Math.max(0, last.bytes - first.bytes) / setBytes) / seconds,
    acknowledged_per_second: sets / seconds,
    seconds,
    falls: falls.length,
    backlog_mib: [first, last].map(({ bytes }) => Math.round(bytes / 2 ** 20)).join('→')
  }
}
