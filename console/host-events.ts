import { EventSourceParserStream } from 'eventsource-parser/stream'
import { useEffect, useState } from 'preact/hooks'
import { currentAccess, listenToAccess } from './access.ts'
import { changesMax, type HostChange, hostChangeOf } from './model/host-changes.ts'
import { send } from './requests.ts'

/** A stream has no end, so its timeout is the longest that browsers support. */
const streamMsMax = 2 ** 31 - 1
/** Hosts never send an event this long. A longer one ends the stream. */
const eventCharactersMax = 1024 * 1024
const retryMs = 5_000

let changes: readonly HostChange[] = []
const listeners = new Set<(changes: readonly HostChange[]) => void>()
let stream: AbortController | undefined
let retry: ReturnType<typeof setTimeout> | undefined

/** The latest host state changes, oldest first. The stream is open only while the page is visible. */
export function useHostChanges(): readonly HostChange[] {
  const [shown, show] = useState(changes)
  useEffect(() => {
    listeners.add(show)
    show(changes)
    openOrCloseStream()
    return () => {
      listeners.delete(show)
      openOrCloseStream()
    }
  }, [])
  return shown
}

function openOrCloseStream(): void {
  const isWanted = listeners.size > 0 && document.visibilityState === 'visible' && currentAccess() === 'open'
  if (isWanted && stream === undefined) void read((stream = new AbortController()))
  if (isWanted) return
  stream?.abort()
  stream = undefined
  clearTimeout(retry)
}

document.addEventListener('visibilitychange', openOrCloseStream)
listenToAccess(openOrCloseStream)

async function read(controller: AbortController): Promise<void> {
  try {
    const reply = await send('api/v1/events', { signal: controller.signal, timeoutMs: streamMsMax })
    const parser = new EventSourceParserStream({ maxBufferSize: eventCharactersMax })
    const events = reply.body?.pipeThrough(new TextDecoderStream()).pipeThrough(parser).getReader()
    // Each stream begins with all changes that the host still knows.
    let known: readonly HostChange[] = []
    for (let next = await events?.read(); next?.value !== undefined; next = await events?.read()) {
      const change = hostChangeOf(next.value)
      if (change === undefined) continue
      known = [...known, change].slice(-changesMax)
      changes = known
      for (const listener of listeners) listener(changes)
    }
  } catch {
    // The rest of the page shows whether the host answers. Without the stream, only the times of changes are missing.
  }
  if (stream !== controller) return
  stream = undefined
  retry = setTimeout(openOrCloseStream, retryMs)
}
