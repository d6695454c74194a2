import { periodDefaults, type Periods } from '../actors/ring/periods.ts'
import { SeededRandom } from '../runtime/random.ts'

/** `drawn`: each seed has its own periods of background work. `product`: those of real hosts. */
export const periodChoices = Object.freeze(['drawn', 'product'] as const)
export type PeriodChoice = (typeof periodChoices)[number]

/** One seed in this many keeps all the product's periods. */
const productShare = 5
/** How many times sooner each kind of work may be due. Exchanges compare all partitions, so they cost the most. */
const speedMax = Object.freeze({ floors: 100, repair: 8, eraser: 50, waits: 10 })

/** Draws periods from the product's own down to much shorter ones, so that purges, erasures and repairs meet requests. */
export function drawPeriods(seed: number): Periods {
  const dice = new SeededRandom(seed).fork('periods')
  if (dice.below(productShare) === 0) return periodDefaults
  // Most are closer to the short end.
  const speed = (max: number): number => max ** Math.sqrt(dice.next())
  const shortened = (ms: number, by: number): number => Math.round(ms / by)
  const { floors, snapshotMs, settleMs, eraserMs, graceMs } = periodDefaults
  const floorSpeed = speed(speedMax.floors)
  return {
    floors: { roundMs: shortened(floors.roundMs, floorSpeed), pauseMsMax: shortened(floors.pauseMsMax, floorSpeed) },
    haste: Math.round(10 * speed(speedMax.repair)) / 10,
    snapshotMs: shortened(snapshotMs, speed(speedMax.waits)),
    settleMs: shortened(settleMs, speed(speedMax.waits)),
    eraserMs: shortened(eraserMs, speed(speedMax.eraser)),
    graceMs: shortened(graceMs, speed(speedMax.eraser))
  }
}

/** The periods in one line, for people. */
export function periodsText({ floors, ...others }: Periods): string {
  const settings = Object.entries({ floorMs: floors.roundMs, ...others }).map(([name, value]) => `${name}=${value}`)
  return `periods: ${settings.join(' ')}`
}
