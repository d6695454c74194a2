import type { LogLineShown, LogShown } from './log.ts'

/** Consecutive queries overlap by this much, because an answer takes a moment to arrive. */
const overlapMs = 2_000

interface FollowedHost {
  /** All lines that the host logged up to this time have been received. */
  untilMs: number
  /** `gone`: the last answer did not list the host, as after it has left the cluster. */
  state: 'answering' | 'silent' | 'gone'
  lastId: number
}

/**
 * Follows the log by polling for the lines since the previous query. No line is returned twice or missed, even if a host did not
 * answer for a while.
 */
export class FollowedLog {
  readonly #hosts = new Map<string, FollowedHost>()

  /**
   * Age of the oldest line to ask for, in milliseconds; undefined before the first answer. @param nowMs from any monotonic clock
   */
  ageMs(nowMs: number): number | undefined {
    const times = [...this.#hosts.values()].filter(({ state }) => state === 'answering').map(({ untilMs }) => untilMs)
    return this.#hosts.size === 0 ? undefined : nowMs - Math.min(nowMs, ...times) + overlapMs
  }

  /**
   * @param askedMs time of the query
   * @param ageMs age that the query asked for; undefined for the first query
   * @returns the new lines, newest first
   */
  take({ lines, hosts }: LogShown, askedMs: number, ageMs: number | undefined): readonly LogLineShown[] {
    const complete = new Map<string, number>()
    for (const followed of this.#hosts.values()) followed.state = 'gone'
    for (const { host, reached } of hosts) {
      const followed: FollowedHost = this.#hosts.get(host) ?? { untilMs: askedMs, state: 'gone', lastId: 0 }
      this.#hosts.set(host, followed)
      followed.state = reached ? 'answering' : 'silent'
      // If a host was silent for longer than this query covers, the next query asks for older lines.
      if (!reached || (ageMs !== undefined && askedMs - ageMs > followed.untilMs)) continue
      followed.untilMs = askedMs
      complete.set(host, followed.lastId)
    }
    const fresh = lines.filter(({ host, id }) => id > (complete.get(host) ?? Number.POSITIVE_INFINITY))
    for (const { host, id } of fresh) {
      const followed = this.#hosts.get(host)!
      followed.lastId = Math.max(followed.lastId, id)
    }
    return fresh
  }

  /** Hosts that did not answer the last query. */
  get silent(): readonly string[] {
    return [...this.#hosts].filter(([, { state }]) => state === 'silent').map(([host]) => host)
  }
}
