import { useEffect, useState } from 'preact/hooks'
import type { LogLineShown, LogShown } from '../ops/log/log.ts'
import { FollowedLog } from '../ops/log/followed-log.ts'
import { currentAccess } from './access.ts'
import { pause } from './polling.ts'
import { ask, messageOf } from './requests.ts'

const everyMs = 2_000
const linesMax = 1_000

export interface LogLines {
  /** Newest first; undefined until the first answer. */
  readonly lines: readonly LogLineShown[] | undefined
  /** Whether older lines were left out. */
  readonly hasMore: boolean
  /** Hosts that did not answer. */
  readonly silent: readonly string[]
  readonly failure: string | undefined
}

const initialState: LogLines = Object.freeze({ lines: undefined, hasMore: false, silent: [], failure: undefined })

/**
 * The log lines that a search finds. New ones are added while the page is visible.
 * @param search parameters of `/api/v1/log` without `since` and `limit`
 * @param since '' for all lines
 * @param isLive if false, the lines are fetched only once
 */
export function useLogLines(search: string, since: string, limit: number, isLive: boolean): LogLines {
  const [state, show] = useState(initialState)
  useEffect(() => {
    const following = new AbortController()
    const { signal } = following
    const log = new FollowedLog()
    const askOnce = async (): Promise<boolean> => {
      const askedMs = performance.now()
      const ageMs = log.ageMs(askedMs)
      const query = new URLSearchParams(search)
      if (ageMs !== undefined) query.set('since', `${Math.ceil(ageMs / 1_000)}s`)
      else if (since !== '') query.set('since', since)
      query.set('limit', String(ageMs === undefined ? limit : linesMax))
      try {
        const answer = await ask<LogShown>(`api/v1/log?${query}`, { signal })
        const fresh = log.take(answer, askedMs, ageMs)
        show(({ lines = [], hasMore }) => {
          const known = ageMs === undefined ? fresh : [...fresh, ...lines]
          const isCut = ageMs === undefined ? answer.more : hasMore || known.length > linesMax
          return { lines: known.slice(0, linesMax), hasMore: isCut, silent: log.silent, failure: undefined }
        })
        return true
      } catch (error) {
        // An aborted request says nothing about the host.
        if (!signal.aborted) show(before => ({ ...before, failure: messageOf(error) }))
        return false
      }
    }
    const follow = async (): Promise<void> => {
      while (!signal.aborted) {
        const isVisible = document.visibilityState === 'visible' && currentAccess() === 'open'
        if (isVisible && (await askOnce()) && !isLive) return
        await pause(everyMs, signal)
      }
    }
    void follow()
    return () => following.abort()
  }, [search, since, limit, isLive])
  return state
}
