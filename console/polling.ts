import { useEffect, useState } from 'preact/hooks'
import { currentAccess, listenToAccess } from './access.ts'
import { ask, messageOf, RequestFailure, timeoutMsDefault } from './requests.ts'

/** The latest result of polling a path. */
export interface Polled<T> {
  /** The last answer. It is kept after a failure, in which case `failure` marks it as stale. */
  readonly value: T | undefined
  readonly valueAtMs: number
  /** Why the last request failed. */
  readonly failure: string | undefined
  /** Whether the host answered the last request, even with an error. */
  readonly isAnswered: boolean
  /** When the current run of failures began. */
  readonly failingSinceMs: number
}

export interface PollOptions {
  readonly everyMs?: number
  readonly timeoutMs?: number
}

const everyMsDefault = 2_000
/** The effects of a change take a while, so the pauses after it begin this short, and grow back to the interval. */
const pauseAfterChangeMs = 1_000
/** Maximum number of paths whose last answers are cached, so that a page shows them at once when the user returns to it. */
const pollsMax = 64
const polls = new Map<string, Poll>()
const initialState: Polled<never> = Object.freeze({
  value: undefined,
  valueAtMs: 0,
  failure: undefined,
  isAnswered: true,
  failingSinceMs: 0
})

/** Polls one path while the page is visible and a component shows the answer. At most one request is in flight. */
class Poll {
  readonly listeners = new Set<(state: Polled<unknown>) => void>()
  readonly #path: string
  readonly #options: Required<PollOptions>
  state: Polled<unknown> = initialState
  changedAtMs = -Infinity
  #timer: ReturnType<typeof setTimeout> | undefined
  #request: AbortController | undefined

  constructor(path: string, options: Required<PollOptions>) {
    this.#path = path
    this.#options = options
  }

  /** Asks now, unless a request is in flight or the page is hidden. */
  wake(): void {
    clearTimeout(this.#timer)
    if (this.#request === undefined && isWatched(this)) void this.#ask()
  }

  rest(): void {
    clearTimeout(this.#timer)
    this.#request?.abort()
  }

  /** Discards the cached answer: another user may log in next, and must not see it. */
  forget(): void {
    this.state = initialState
    for (const listener of this.listeners) listener(initialState)
  }

  async #ask(): Promise<void> {
    const request = new AbortController()
    this.#request = request
    const { everyMs, timeoutMs } = this.#options
    const nowMs = Date.now()
    try {
      const value = await ask(this.#path, { timeoutMs, signal: request.signal })
      this.state = { value, valueAtMs: Date.now(), failure: undefined, isAnswered: true, failingSinceMs: 0 }
    } catch (error) {
      const { failure, failingSinceMs } = this.state
      // An aborted request says nothing about the host.
      if (!request.signal.aborted)
        this.state = {
          ...this.state,
          failure: messageOf(error),
          isAnswered: error instanceof RequestFailure && error.status > 0,
          failingSinceMs: failure === undefined ? nowMs : failingSinceMs
        }
    }
    this.#request = undefined
    for (const listener of this.listeners) listener(this.state)
    const pauseMs = Math.min(everyMs, Math.max(pauseAfterChangeMs, (performance.now() - this.changedAtMs) / 3))
    if (isWatched(this)) this.#timer = setTimeout(() => this.wake(), pauseMs)
  }
}

function isWatched({ listeners }: Poll): boolean {
  return listeners.size > 0 && document.visibilityState === 'visible' && currentAccess() === 'open'
}

function refreshAll(): void {
  for (const poll of polls.values()) {
    if (isWatched(poll)) poll.wake()
    else poll.rest()
  }
}

document.addEventListener('visibilitychange', refreshAll)
listenToAccess(access => {
  if (access !== 'open') for (const poll of polls.values()) poll.forget()
  refreshAll()
})

/** Polls a path at once, and more often for a while. Call it after a change. */
export function refresh(path: string): void {
  const poll = polls.get(path)
  if (poll === undefined) return
  poll.changedAtMs = performance.now()
  poll.wake()
}

/** @param path if undefined, nothing is polled */
export function usePoll<T>(path: string | undefined, options: PollOptions = {}): Polled<T> {
  const { everyMs = everyMsDefault, timeoutMs = timeoutMsDefault } = options
  const [, update] = useState<Polled<unknown>>(initialState)
  useEffect(() => {
    if (path === undefined) return undefined
    const poll = pollOf(path, { everyMs, timeoutMs })
    poll.listeners.add(update)
    update(poll.state)
    poll.wake()
    return () => {
      poll.listeners.delete(update)
      if (poll.listeners.size === 0) poll.rest()
    }
  }, [path, everyMs, timeoutMs])
  return ((path === undefined ? undefined : polls.get(path)?.state) ?? initialState) as Polled<T>
}

function pollOf(path: string, options: Required<PollOptions>): Poll {
  const poll = polls.get(path) ?? new Poll(path, options)
  // Move the poll to the end of the map: entries are evicted from the front.
  polls.delete(path)
  polls.set(path, poll)
  for (const [other, { listeners }] of polls) {
    if (polls.size <= pollsMax) break
    if (listeners.size === 0) polls.delete(other)
  }
  return poll
}

/** Waits for `ms` milliseconds. Ends early if the signal aborts or the page's visibility changes. */
export function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise(resolve => {
    const end = (): void => {
      clearTimeout(timer)
      signal.removeEventListener('abort', end)
      document.removeEventListener('visibilitychange', end)
      resolve()
    }
    const timer = setTimeout(end, ms)
    signal.addEventListener('abort', end)
    document.addEventListener('visibilitychange', end)
  })
}
