import t from 'tap'
import type { ConnectedClient } from '../../bus/links/connected-client.ts'
import { BusiestWatch } from '../../ops/busiest/busiest-watch.ts'
import type { ThreadLoad } from '../../ops/busiest/thread-load.ts'
import { noLoad } from '../../model/busiest/load-history.ts'
import { limits } from '../../model/limits.ts'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'
import { VirtualClock } from '../../runtime/time/virtual-clock.ts'
import { fits } from '../patterns.ts'

function rig(clientAt: (inbox: string) => ConnectedClient) {
  const clock = new VirtualClock()
  let threads: readonly ThreadLoad[] = []
  const asked: string[] = []
  const metrics = new MetricRegistry()
  const watch = new BusiestWatch({
    metrics,
    clock: clock.host('a'),
    collect: async () => threads,
    async clientsAt(inboxes) {
      asked.push(...inboxes)
      return new Map(inboxes.map(inbox => [inbox, clientAt(inbox)]))
    }
  })
  const interval = async (...loads: readonly ThreadLoad['clients'][number][]): Promise<void> => {
    threads = [{ clients: loads, others: noLoad }]
    clock.advance(limits.historyIntervalMs)
    await new Promise(resolve => setImmediate(resolve))
  }
  return { watch, asked, interval, share: () => metrics.snapshot()[0]?.series[0]?.value }
}

const load = (requests: number) => ({ requests, bytes: 0, errors: 0 })

t.test('clients: some by name, some by address, one only by its inbox → the server is asked once for its name', async t => {
  const { watch, asked, interval, share } = rig(inbox => ({ name: `name of ${inbox}`, address: '10.0.0.9' }))
  const loads = [
    { ...load(3), inbox: '', client: { name: 'orders', address: '10.0.0.1' } },
    { ...load(4), inbox: '_INBOX.a', client: { name: 'orders', address: '10.0.0.2' } },
    { ...load(5), inbox: '_INBOX.b', client: { name: '', address: '10.0.0.3' } },
    { ...load(6), inbox: '_INBOX.c', client: undefined }
  ]
  await interval(...loads)
  await interval(...loads)
  t.same(asked, ['_INBOX.c'])
  const shown = new Map(
    watch.shown().clients.names.map(({ name, places, minute }) => [name, { places, requests: minute.requests }])
  )
  fits(t, shown.get('orders'), { requests: 14, places: ['10.0.0.1', '10.0.0.2'] })
  t.equal(share(), 14 / 36)
  fits(t, shown.get('10.0.0.3'), { requests: 10, places: [] })
  fits(t, shown.get('name of _INBOX.c'), { requests: 12, places: ['10.0.0.9'] })
  watch.close()
})

t.test('clients: a server that answers nothing, and many clients → few questions, and their load still counts', async t => {
  const { watch, asked, interval } = rig(() => {
    throw new Error('no answer')
  })
  await interval(...Array.from({ length: 100 }, (_, at) => ({ ...load(at), inbox: `_INBOX.${at}`, client: undefined })))
  t.equal(asked.length, limits.clientsAskedMax)
  t.equal(asked[0], '_INBOX.99')
  fits(t, watch.shown().clients, { names: [], minute: { requests: 4_950 } })
  watch.close()
})
