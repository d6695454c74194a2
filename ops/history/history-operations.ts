import { historyFigures } from '../../model/history/host-totals.ts'
import { limits } from '../../model/limits.ts'
import { operation } from '../operation.ts'
import { describedAs, parameter } from '../parameter.ts'
import { json, schema } from '../schema.ts'

const { text, number, flag, list, object, orNull } = schema
const { historySamplesMax } = limits

export const historyOperations = {
  history: operation({
    summary: 'Figures of a host in the last hour, one for each interval of 10 seconds, oldest first',
    notes:
      'The figures are lost when the process ends. `disk_full_seconds` is null in the first ten minutes, unless a host is down and the disk fills fast. Failures exclude probes and `unavailable`. The latency of puts includes deletes. CPU and memory exclude the nats-server.',
    route: 'GET /api/v1/history',
    right: 'reader',
    effect: 'reads',
    parameters: {
      host: parameter.host(),
      samples: describedAs(
        text(`Only the latest intervals, 1 to ${historySamplesMax}`),
        parameter.whole(1, historySamplesMax, historySamplesMax)
      ),
      live: describedAs(text('true: only the latest 2 to 12 seconds, as one interval'), parameter.flag())
    },
    reply: json('History', {
      host: text(),
      interval_seconds: number(),
      times: list(number(), 'End of each interval, in seconds since 1970'),
      seconds: list(number(), 'Length of each interval; longer if the host was frozen'),
      figures: object(
        Object.fromEntries(historyFigures.map(name => [name, list(orNull(number()))])),
        'One array for each figure; null: there was no request to measure'
      ),
      disk_full_seconds: orNull(
        number('Time until the disk reaches its high-water mark, at its recent rate; null if it is not filling up')
      ),
      disk_growth: object(
        { observed_seconds: number(), used_bytes_per_second: orNull(number()), data_bytes_per_second: orNull(number()) },
        'Growth of all files on the disk, and of the host’s own; null until enough has been observed'
      ),
      disk_refuses_writes: flag('true: above its high-water mark; otherwise not set'),
      background: object(
        { work: object(undefined, 'By kind of work'), held_back: object(undefined, 'By cause: requests, cpu or disk') },
        'With live: time of background work, and time that it was throttled, in seconds per second on all threads'
      )
    }),
    errors: [400, 404, 504],
    handle: (admin, { host, samples, live }) => admin.history(host, { samplesMax: samples, isLive: live })
  })
}
