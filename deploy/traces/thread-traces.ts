import { DoorTraces } from '../../api/door-traces.ts'
import type { SpanSink } from '../../runtime/tracing/finished-span.ts'
import type { Log } from '../../runtime/log.ts'
import type { Metrics } from '../../runtime/metrics/metrics.ts'
import { systemRandom } from '../../runtime/random.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { logOf } from '../../ops/log/log-parts.ts'
import type { CommonSettings } from '../threads/thread-settings.ts'

/** What a thread does with traced requests. */
export interface ThreadTraces {
  /** Undefined if this host exports no spans. */
  readonly spans: SpanSink | undefined
  readonly doors: DoorTraces
  close(): Promise<void>
}

/** If the machine's clock has been adjusted by more than this, spans use the adjusted time. */
const driftMsMax = 50

export async function threadTraces(settings: CommonSettings, log: Log, metrics: Metrics): Promise<ThreadTraces> {
  const { tracesEndpoint, tracesUrl, tracesShare: share } = settings.host
  // The exporter's modules are loaded only if a receiver is configured.
  const spans = tracesEndpoint === '' && tracesUrl === '' ? undefined : await exporterTo(settings, logOf(log, 'host'), metrics)
  const doors = new DoorTraces({ sink: spans, share, random: systemRandom(), now: () => systemClock.now() })
  return { spans, doors, close: async () => spans?.close() }
}

async function exporterTo({ host, version }: CommonSettings, log: Log, metrics: Metrics) {
  const [{ SpanExporter }, { OtlpReceiver }, { otlpBody }] = await Promise.all([
    import('./span-exporter.ts'),
    import('./otlp-receiver.ts'),
    import('./otlp-body.ts')
  ])
  const receiver = new OtlpReceiver(host.tracesUrl === '' ? host.tracesEndpoint : new URL(host.tracesUrl), host.tracesHeaders)
  const resource = {
    'service.name': 'carillon',
    'service.namespace': host.cluster,
    'service.instance.id': host.name,
    'service.version': version
  }
  return new SpanExporter({
    send: spans => receiver.post(otlpBody(spans, resource, originMs())),
    receiver: receiver.shown,
    clock: systemClock,
    log,
    metrics
  })
}

/** The time at which this thread's clock read 0, in milliseconds since 1970. */
function originMs(): number {
  const currentOriginMs = systemClock.wallMs() - systemClock.now()
  return Math.abs(currentOriginMs - performance.timeOrigin) > driftMsMax ? currentOriginMs : performance.timeOrigin
}
