import { useEffect, useState } from 'preact/hooks'
import { currentAccess } from './access.ts'
import { pause } from './polling.ts'
import { ask, messageOf } from './requests.ts'

/** What a host answered, or why there is no answer. */
export interface HostAnswer<T> {
  readonly host: string
  /** The last answer, which is kept after a failure. */
  readonly value: T | undefined
  readonly failure: string | undefined
}

/**
 * After each host, a round pauses for this multiple of the response time, within the limits below. This keeps the cost of one
 * viewer low, however many hosts there are. The first round uses the minimum pause.
 */
const pauseFactor = 10
const pauseMsMin = 50
const pauseMsMax = 400
const timeoutMs = 4_000

/**
 * Polls the hosts in rounds, one host at a time, while the page is visible.
 * @param pathOf returns the request path for a host; must be the same function on every render
 * @param roundMs pause between two rounds
 * @param onAnswer gets each answer before it is shown; must be the same function on every render
 */
export function useHostAnswers<T>(
  hosts: readonly string[],
  pathOf: (host: string) => string,
  roundMs: number,
  onAnswer?: (value: T) => void
): readonly HostAnswer<T>[] {
  const [answers, show] = useState<ReadonlyMap<string, HostAnswer<T>>>(new Map())
  const names = hosts.join('\n')
  useEffect(() => {
    const rounds = new AbortController()
    const { signal } = rounds
    const askOne = async (host: string): Promise<void> => {
      try {
        const value = await ask<T>(pathOf(host), { signal, timeoutMs })
        onAnswer?.(value)
        show(before => new Map(before).set(host, { host, value, failure: undefined }))
      } catch (error) {
        // An aborted request says nothing about the host.
        if (!signal.aborted)
          show(before => new Map(before).set(host, { host, value: before.get(host)?.value, failure: messageOf(error) }))
      }
    }
    const poll = async (): Promise<void> => {
      for (let factor = 0; !signal.aborted; factor = pauseFactor) {
        for (const host of names === '' ? [] : names.split('\n')) {
          if (signal.aborted || document.visibilityState !== 'visible' || currentAccess() !== 'open') break
          const askedMs = performance.now()
          await askOne(host)
          const pauseMs = factor * (performance.now() - askedMs)
          await pause(Math.min(pauseMsMax, Math.max(pauseMsMin, pauseMs)), signal)
        }
        await pause(roundMs, signal)
      }
    }
    void poll()
    return () => rounds.abort()
  }, [names, pathOf, roundMs, onAnswer])
  return hosts.flatMap(host => answers.get(host) ?? [])
}
