import { fastify } from 'fastify'
import t from 'tap'
import { measureRequests } from '../../../api/http/http-door.ts'
import { MetricRegistry, metricSeriesMax } from '../../../runtime/metrics/metrics.ts'

t.test('HTTP metrics: more routes than a metric can have series → the last ones are counted together as `other`', async t => {
  const app = fastify()
  const metrics = new MetricRegistry()
  const measure = measureRequests(metrics)
  app.addHook('onResponse', async (request, reply) => measure(request, reply))
  const routes = Array.from({ length: metricSeriesMax + 20 }, (_, index) => `/route-${index}`)
  for (const [index, route] of routes.entries()) app.get(route, (_, reply) => reply.code(index % 2 === 0 ? 200 : 503).send())
  for (const route of [...routes, ...routes]) await app.inject(route)
  const series = metrics.snapshot()[0]!.series
  const count = (of: typeof series): number => of.flatMap(({ buckets }) => buckets ?? []).reduce((sum, each) => sum + each, 0)
  t.ok(series.length <= metricSeriesMax, `${series.length} series`)
  t.equal(count(series), routes.length * 2)
  t.same(
    series.filter(({ labels }) => labels['operation'] === 'other').map(({ labels }) => labels['outcome']),
    ['5xx', '2xx']
  )
  await app.close()
})
