/** Settings that decide how soon tombstones are purged. */
export interface FloorSettings {
  /** Time between two checks for tombstones. */
  readonly roundMs: number
  /** Longest pause for a partition whose tombstones cannot be purged yet. */
  readonly pauseMsMax: number
}

/**
 * How often background work runs, and how long it waits for writes in flight. No promise about data depends on these, so
 * simulations shorten them until purges, erasures and repairs meet requests.
 */
export interface Periods {
  readonly floors: FloorSettings
  /** Handoffs, exchanges and other repair work are due this many times sooner than `workKinds` says. */
  readonly haste: number
  /** How long the snapshot of a floor's round waits for the writes that were in flight when it was taken. */
  readonly snapshotMs: number
  /** An exchange expects a write to have reached all reachable replicas after this time. */
  readonly settleMs: number
  /** How often the eraser looks for expired values. */
  readonly eraserMs: number
  /** How long a value stays after it has expired. Feeds report the expiry meanwhile, and writes in flight arrive. */
  readonly graceMs: number
}

export const periodDefaults: Periods = Object.freeze({
  floors: Object.freeze({ roundMs: 15_000, pauseMsMax: 300_000 }),
  haste: 1,
  snapshotMs: 200,
  settleMs: 300,
  eraserMs: 5_000,
  graceMs: 5_000
})

/** @param given the resources of a system thread, or the settings of a data thread */
export function periodsOf(given: { readonly periods?: Periods | undefined }): Periods {
  return given.periods ?? periodDefaults
}
