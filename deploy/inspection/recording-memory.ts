import type { RecordingMemory } from '../../simulation/recording/recorder.ts'

/** Indexes of the header words at the start of the memory. */
const bytesAt = 0
const isOverAt = 1
const headWords = 4

/** Memory shared by a thread's recorder and the main thread. Nothing has to be sent, and the steps outlive the thread. */
export interface SharedRecording {
  /** A header of four words, then the steps. */
  readonly steps: SharedArrayBuffer
  /** One word: the total number of bytes that all threads have written. */
  readonly total: SharedArrayBuffer
  readonly bytesMax: number
}

/** Reserves memory for one thread. The operating system only allocates the pages that are written to. */
export function sharedRecording(total: SharedArrayBuffer, bytesMax: number): SharedRecording {
  return { steps: new SharedArrayBuffer(headWords * 4 + bytesMax), total, bytesMax }
}

/** The recording thread's view of the shared memory. */
export function memoryOf({ steps, total, bytesMax }: SharedRecording): RecordingMemory {
  const head = new Int32Array(steps, 0, headWords)
  const sum = new Int32Array(total)
  const content = Buffer.from(steps, headWords * 4)
  let bytes = 0
  return {
    append(part, length) {
      if (Atomics.load(head, isOverAt) === 1) return false
      if (Atomics.add(sum, 0, length) + length > bytesMax) {
        // Makes the other threads stop too, at their next entry.
        Atomics.store(sum, 0, bytesMax)
        return false
      }
      part.copy(content, bytes, 0, length)
      bytes += length
      Atomics.store(head, bytesAt, bytes)
      return true
    }
  }
}

/** Ends a thread's recording, even if the thread is unresponsive. */
export function closeRecording({ steps }: SharedRecording): void {
  Atomics.store(new Int32Array(steps, 0, headWords), isOverAt, 1)
}

/** What the thread has written so far. */
export function stepsIn({ steps }: SharedRecording): Uint8Array {
  return new Uint8Array(steps, headWords * 4, Atomics.load(new Int32Array(steps, 0, headWords), bytesAt))
}

export function isFull({ total, bytesMax }: Pick<SharedRecording, 'total' | 'bytesMax'>): boolean {
  return Atomics.load(new Int32Array(total), 0) >= bytesMax
}
