import { constants, type NodeGCPerformanceDetail, PerformanceObserver } from 'node:perf_hooks'
import { getHeapStatistics } from 'node:v8'
import { kindOfThread } from './event-loop-delay.ts'
import type { Metrics } from './metrics.ts'

/** Buffers are freed in the background, within this time after a collection. */
const freeMsMax = 50

/**
 * Measures the calling thread's garbage collections: how long they take, and how much memory is still in use afterwards.
 * @returns a function that stops measuring
 */
export function watchGarbageCollection(metrics: Metrics, thread: string): () => void {
  const labels = { thread: kindOfThread(thread) }
  const timeHelp = 'Time spent on garbage collection, by kind of thread'
  const seconds = metrics.counter('garbage_collection_seconds_total', timeHelp, labels)
  let heapBytes = bytesInUse()
  const heapHelp = 'Memory in use after the last full garbage collection, buffers included, by kind of thread'
  metrics.observe('heap_bytes', heapHelp, () => heapBytes, labels)
  let timer: NodeJS.Timeout | undefined
  const observer = new PerformanceObserver(list => {
    for (const entry of list.getEntries()) {
      seconds.add(entry.duration / 1000)
      const { detail } = entry as { readonly detail?: NodeGCPerformanceDetail }
      if (detail?.kind !== constants.NODE_PERFORMANCE_GC_MAJOR) continue
      clearTimeout(timer)
      timer = setTimeout(() => {
        heapBytes = bytesInUse()
      }, freeMsMax).unref()
    }
  })
  observer.observe({ entryTypes: ['gc'] })
  return () => {
    clearTimeout(timer)
    observer.disconnect()
  }
}

/** Unlike `process.memoryUsage`, this opens no file, so it cannot fail. */
function bytesInUse(): number {
  const { used_heap_size: heap, external_memory: buffers } = getHeapStatistics()
  return heap + buffers
}
