import { durationBounds, type Histogram, type Metrics, metricSeriesMax } from '../../runtime/metrics.ts'
import type { Step } from './exchange.ts'

/** From 1xx to 5xx. */
const statusClassesMax = 5

/**
 * Measures the time of each answered request, by route pattern and status class. When nearly all series are in use, further routes share
 * one series per status class.
 */
export function measureRequests(metrics: Metrics): Step {
  const histograms = new Map<string, Histogram>()
  return (request, reply) => {
    const route = request.routeOptions.url ?? 'none'
    const outcome = `${Math.floor(reply.statusCode / 100)}xx`
    const id = `${request.method} ${route} ${outcome}`
    let histogram = histograms.get(id)
    if (histogram === undefined) {
      const isFull = histograms.size >= metricSeriesMax - statusClassesMax
      const labels = { operation: isFull ? 'other' : `${request.method} ${route}`, outcome }
      histogram = metrics.histogram(
        'http_request_seconds',
        'Time of an HTTP request, by route and status',
        durationBounds,
        labels
      )
      histograms.set(id, histogram)
    }
    histogram.record(reply.elapsedTime / 1000)
  }
}
