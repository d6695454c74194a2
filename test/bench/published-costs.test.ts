import t from 'tap'
import { publishedCosts, throughputSvg } from '../../bench/scale/published-costs.ts'
import { capacityConstants as known } from '../../model/capacity/capacity-constants.ts'
import { callers, requestCost } from '../../model/capacity/request-cost.ts'
import { read } from '../project/checkout.ts'

const published = publishedCosts(read('docs/performance.md'))

t.test('more hosts: each measured cluster and kind of caller → the estimated CPU is not below it', async t => {
  const { baseUs, clusters } = published
  const mixedUs = (known.getUs.value + known.putUs.value) / 2
  t.ok(clusters.some(({ hosts }) => hosts === 12))
  for (const { hosts, threads, costs } of clusters)
    for (const [at, caller] of callers.entries())
      t.ok(requestCost({ caller, hosts, threads, n: 3 }) * mixedUs >= costs[at]! * baseUs[at]!, `${caller}, ${hosts}x${threads}`)
})

t.test('more hosts: the picture → shows the figures of the table', async t => {
  t.equal(read('docs/more-hosts.svg'), throughputSvg(published), 'run node build/bench/scale/draw.js')
})
