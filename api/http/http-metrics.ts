import { durationBounds, type Histogram, type Metrics, metricSeriesMax } from '../../runtime/metrics.ts'
import type { Step } from './exchange.ts'

/** From 1xx to 5xx. */
const statusClassesMax = 5

/**
 * Measures the time of each answered request, by route pattern and status class. When nearly all series are in use, further routes share
 * one series per status class.
 */
export function measureRequests(metrics: Metrics): Step {
  /** By route, method and status class. A joined text as the key would have to be built and hashed for each request. */
  const histograms = new Map<string, Record<string, Histogram[]>>()
  let count = 0
  return ({ method, routeOptions: { url: route = 'none' } }, { statusCode, elapsedTime }) => {
    let byMethod = histograms.get(route)
    if (byMethod === undefined) histograms.set(route, (byMethod = {}))
    const byClass = (byMethod[method] ??= [])
    const statusClass = Math.floor(statusCode / 100)
    byClass[statusClass] ??= metrics.histogram(
      'http_request_seconds',
      'Time of an HTTP request, by route and status',
      durationBounds,
      { operation: count++ < metricSeriesMax - statusClassesMax ? `${method} ${route}` : 'other', outcome: `${statusClass}xx` }
    )
    byClass[statusClass].record(elapsedTime / 1000)
  }
}
