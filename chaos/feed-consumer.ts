import { setTimeout as wait } from 'node:timers/promises'
import type { Store } from '../api/client/store.ts'
import type { StoreChange } from '../api/client/feeds/change-feed.ts'

const writers = 4
const writePauseMs = 5
const countedKeys = 20
/** The consumer crashes at about this interval, and resumes from its saved position. */
const crashMs = 4_000
const lateMsMax = 60_000

export interface FeedOutcome {
  /** Number of writes that were acknowledged, and of changes that the consumer received. */
  readonly acknowledged: number
  readonly changes: number
  readonly repeated: number
  readonly gaps: number
  /** Number of times that the consumer crashed and resumed. */
  readonly crashes: number
  /** Acknowledged writes that never arrived. */
  readonly missed: readonly string[]
  /** Keys for which an older value arrived after a newer one, without being marked as repeated. */
  readonly disordered: readonly string[]
  /** Time from the last write until everything had arrived. */
  readonly lateMs: number
}

/**
 * Writes new keys and increments others, while a consumer of the changes crashes repeatedly.
 * @param connect opens a client
 * @param faults injects faults; the writes stop when it resolves
 */
export async function followThroughFaults(connect: () => Promise<Store>, faults: () => Promise<void>): Promise<FeedOutcome> {
  const bucket = 'followed'
  const stop = new AbortController()
  const written = new Set<string>()
  const received = new Set<string>()
  const counts = new Map<string, number>()
  const disordered: string[] = []
  const figures = { changes: 0, repeated: 0, gaps: 0, crashes: 0 }
  const reader = await connect()
  const take = ({ key, value, repeated }: StoreChange<number>): void => {
    figures.changes++
    if (repeated) figures.repeated++
    const name = String(key)
    received.add(`${name}=${value}`)
    if (!name.startsWith('count')) return
    if (value! < (counts.get(name) ?? 0) && !repeated) disordered.push(`${name}: ${value} after ${counts.get(name)}`)
    counts.set(name, value!)
  }
  const first = reader.bucket<number>(bucket).changes()
  await first.ready()
  let { position } = first
  await first.return()
  const consume = async (): Promise<void> => {
    while (!stop.signal.aborted) {
      const feed = reader.bucket<number>(bucket).changes({ since: position, onGap: () => void figures.gaps++ })
      const crash = setTimeout(() => void feed.return(), crashMs * (0.5 + Math.random()))
      const end = (): void => void feed.return()
      stop.signal.addEventListener('abort', end, { once: true })
      for await (const change of feed) {
        take(change)
        ;({ position } = change)
      }
      clearTimeout(crash)
      stop.signal.removeEventListener('abort', end)
      figures.crashes++
    }
  }
  const consuming = consume()
  const writing = new AbortController()
  const write = async (writer: number): Promise<void> => {
    const store = await connect()
    const contexts = new Map<string, string>()
    for (let turn = 1; !writing.signal.aborted; turn++) {
      const isCounted = turn % 2 === 0
      const key = isCounted ? `count-${writer}-${turn % countedKeys}` : `new-${writer}-${turn}`
      try {
        const context = contexts.get(key)
        const stored = await store.bucket<number>(bucket).put(key, turn, context === undefined ? {} : { context })
        if (isCounted) contexts.set(key, stored.context)
        else written.add(`${key}=${turn}`)
      } catch {
        // The outcome may be unknown, so nothing is expected of this write.
      }
      await wait(writePauseMs * 2 * Math.random())
    }
    await store.close()
  }
  const load = Promise.all(Array.from({ length: writers }, (_, writer) => write(writer)))
  await faults()
  writing.abort()
  await load
  const sinceMs = performance.now()
  const missed = (): string[] => [...written].filter(each => !received.has(each))
  while (missed().length > 0 && performance.now() < sinceMs + lateMsMax) await wait(100)
  const lateMs = performance.now() - sinceMs
  stop.abort()
  await consuming
  await reader.close()
  return { acknowledged: written.size, ...figures, missed: missed(), disordered, lateMs }
}
