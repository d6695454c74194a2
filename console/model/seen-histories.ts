import { listed } from '../../api/wording.ts'
import type { HistoryFigure } from '../../model/history/host-totals.ts'
import type { HostHistoryShown } from '../../ops/history/history.ts'
import { oneLine, timeText } from './text.ts'

/** One hour, the longest range of a chart. */
export const samplesMax = 360
/** Beyond this, the host that has been silent for the longest time is forgotten. */
export const hostsMax = 512

/** The figures that the page has read. A host keeps its own only in memory, so after its death there is no other copy. */
export class SeenHistories {
  readonly #byHost = new Map<string, HostHistoryShown>()

  /** Keeps the intervals that are older than the answer, such as those from before a restart. */
  add(answer: HostHistoryShown): void {
    const known = this.#byHost.get(answer.host) ?? answer
    const older = known.times.flatMap((time, at) => (time < (answer.times[0] ?? Infinity) ? [at] : []))
    const joined = <T>(read: (at: number) => T, fresh: readonly T[]): T[] => [...older.map(read), ...fresh].slice(-samplesMax)
    const figures = { ...answer.figures }
    // Before an upgrade, the host may have lacked a figure.
    for (const name of Object.keys(figures) as HistoryFigure[])
      figures[name] = joined(at => known.figures[name]?.[at] ?? null, figures[name])
    const times = joined(at => known.times[at]!, answer.times)
    this.#byHost.delete(answer.host)
    this.#byHost.set(answer.host, { ...answer, times, seconds: joined(at => known.seconds[at]!, answer.seconds), figures })
    if (this.#byHost.size > hostsMax) this.#byHost.delete(this.#byHost.keys().next().value!)
  }

  /** Leaves out hosts without figures. @param hosts by default all, including those that have left the cluster */
  get(hosts: readonly string[] = [...this.#byHost.keys()]): HostHistoryShown[] {
    return hosts.flatMap(host => this.#byHost.get(host) ?? []).filter(({ times }) => times.length > 0)
  }

  clear(): void {
    this.#byHost.clear()
  }

  /** Says where the curves of these hosts end, and which are missing. @param silent hosts that send no figures now */
  gapSentences(silent: readonly string[], nowMs: number): string[] {
    const kept = this.get(silent)
    const ends = kept.map(({ host, times }) => `${oneLine(host, 64)} (until ${timeText(1_000 * times.at(-1)!, nowMs)})`)
    const missing = silent.filter(name => !kept.some(({ host }) => host === name)).map(name => oneLine(name, 64))
    return [
      ...(ends.length === 0
        ? []
        : [`The charts still show data that this page loaded earlier from ${listed(ends)}. Reloading the page discards it.`]),
      ...(missing.length === 0
        ? []
        : [
            `The charts have no data for ${listed(missing)}: a host can only send its history while it is answering, and this page had not loaded it earlier.`
          ])
    ]
  }
}
