/**
 * One run of a host's process. The host's directory lists its last runs, and every other host remembers the latest that it has
 * heard of. A directory that lacks that run is an old copy.
 * @see docs/decisions/0036-old-directories.md
 */
export interface HostRun {
  /** 1 for the first run in a directory, and one more for each further run. */
  readonly number: number
  /** Random, since two copies of a directory continue with the same numbers. */
  readonly id: string
  /** Rises while the host runs, so that a copy made during the run falls behind. It is on disk before another host hears it. */
  readonly ticks: number
}

/** The last runs in a directory, oldest first. */
export type RunHistory = readonly HostRun[]

/** Runs that a directory lists. A host that has missed more runs than this cannot tell whether the directory is old. */
export const runsKeptMax = 64

/** The history with the run `id` at its end; `history` itself if that run has begun already. */
export function withRun(history: RunHistory, id: string): RunHistory {
  const last = history.at(-1)
  return last?.id === id ? history : [...history.slice(1 - runsKeptMax), { number: (last?.number ?? 0) + 1, id, ticks: 0 }]
}

export function withTick(history: RunHistory): RunHistory {
  return history.map(run => (run === history.at(-1) ? { ...run, ticks: run.ticks + 1 } : run))
}

/** Whether a directory with this history is an old copy, given a run of its host that another host knows. */
export function lacksRun(history: RunHistory, known: HostRun): boolean {
  if (known.number < (history[0]?.number ?? 0)) return false
  return !history.some(({ id, ticks }) => id === known.id && ticks >= known.ticks)
}

/** The run with the most ticks that are known of it. */
export function withTicksOf(witnessed: readonly HostRun[], run: HostRun): HostRun {
  return witnessed.find(({ id, ticks }) => id === run.id && ticks > run.ticks) ?? run
}
