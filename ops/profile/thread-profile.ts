import type { CallFrame } from '../../runtime/inspection/cpu-profile.ts'
import { positionInModule } from './bundle-positions.ts'

/** Request from the main thread to the thread that is profiled. */
export interface ProfileOrder {
  readonly seconds: number
}

/** Maps a call frame in a bundle back to its position in the original module. */
function inModule(frame: CallFrame): CallFrame {
  const found = positionInModule(frame.url, frame.lineNumber, frame.columnNumber)
  return found === undefined ? frame : { ...frame, url: found.url, lineNumber: found.line, columnNumber: found.column }
}

/** V8's default interval. A thread that is always busy yields 1,000 samples per second. */
const sampleMicros = 1_000

/**
 * Takes a CPU profile of the calling thread. The thread continues its work slightly slower. At the start and the end it is
 * blocked for some tens of milliseconds.
 * @returns a file for Chrome DevTools, a `.cpuprofile`
 * @throws {Error} another profiler is active in this thread
 */
export async function profileThread({ seconds }: ProfileOrder): Promise<Uint8Array> {
  // Loaded on demand, because most hosts are never profiled.
  const { Session } = await import('node:inspector/promises')
  const session = new Session()
  session.connect()
  try {
    await session.post('Profiler.enable')
    await session.post('Profiler.setSamplingInterval', { interval: sampleMicros })
    await session.post('Profiler.start')
    // A profile does not keep a thread or a host from ending.
    await new Promise<void>(resolve => void setTimeout(resolve, seconds * 1_000).unref())
    const { profile } = await session.post('Profiler.stop')
    const nodes = profile.nodes.map(node => ({ ...node, callFrame: inModule(node.callFrame) }))
    return new TextEncoder().encode(JSON.stringify({ ...profile, nodes }))
  } finally {
    session.disconnect()
  }
}
