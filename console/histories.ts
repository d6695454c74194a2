import { useCallback } from 'preact/hooks'
import type { HostHistoryShown } from '../ops/history/history.ts'
import { listenToAccess } from './access.ts'
import { type HostAnswer, useHostAnswers } from './host-answers.ts'
import { SeenHistories } from './model/seen-histories.ts'

/** Hosts record new figures at this interval. */
const roundMs = 10_000
export const samplesPerMinute = 60_000 / roundMs

/** All that `useHistories` has read, on any page, since the user logged in. */
export const seenHistories = new SeenHistories()
listenToAccess(() => seenHistories.clear())

const keep = (answer: HostHistoryShown): void => seenHistories.add(answer)

export function useHistories(hosts: readonly string[], minutes: number): readonly HostAnswer<HostHistoryShown>[] {
  const pathOf = useCallback(
    (host: string) => `api/v1/history?samples=${minutes * samplesPerMinute}&host=${encodeURIComponent(host)}`,
    [minutes]
  )
  return useHostAnswers(hosts, pathOf, roundMs, keep)
}
