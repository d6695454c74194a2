// test: slow
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'
import { prometheusText } from '../../runtime/metrics/prometheus.ts'
import { unless } from '../abilities.ts'
import { root } from '../project/checkout.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'
import { checked, folder } from './deployment-files.ts'
import { exactly, listOf, object, oneOf, someText, text, whole } from './schemas/schema-parts.ts'
import { tool } from './tool.ts'

const rules = join(folder, 'prometheus')
const sources = ['actors', 'api', 'ops', 'deploy', 'runtime']
  .flatMap(room => readdirSync(join(root, room), { recursive: true, encoding: 'utf8' }).map(file => join(root, room, file)))
  .filter(file => file.endsWith('.ts'))
  .map(file => readFileSync(file, 'utf8'))
const documents = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' }).filter(file => file.endsWith('.md'))

/** All metrics in the source, found by the calls that create them. */
function metricsNamed(): readonly { readonly type: string; readonly name: string }[] {
  return sources.flatMap(text =>
    [...text.matchAll(/\b(counter|gauge|histogram|observe|figure)\(\s*'([a-z0-9_]+)',/g)].map(([, type = '', name = '']) => ({
      type,
      name
    }))
  )
}

t.test('alerts, dashboard and docs → every metric that they name exists', async t => {
  const known = new Set([...sources.join('\n').matchAll(/'([a-z][a-z0-9_]+)'/g)].map(([, name]) => name!))
  const texts = [
    ...['alerts.yaml', 'alerts.test.yaml', 'dashboard.json'].map(file => ({
      file,
      text: readFileSync(join(rules, file), 'utf8')
    })),
    ...documents.map(file => ({ file, text: readFileSync(join(root, 'docs', file), 'utf8') }))
  ]
  let named = 0
  for (const { file, text } of texts)
    for (const [, name] of text.matchAll(/\bcarillon_([a-z_]*[a-z])\b/g)) {
      named++
      if (!known.has(name!) && !known.has(name!.replace(/_(?:bucket|sum|count)$/, ''))) t.fail(`${file}: carillon_${name}`)
    }
  t.ok(named > 50, `${named} names`)
})

t.test(
  'promtool check metrics: all names in the source → no complaints, except for the deprecated one',
  { skip: unless('promtool') },
  async t => {
    const metrics = new MetricRegistry()
    const named = metricsNamed()
    t.ok(named.length > 80, `${named.length} metrics`)
    for (const { type, name } of named) {
      if (type === 'counter') metrics.counter(name, 'Help')
      else if (type === 'histogram') metrics.histogram(name, 'Help', [1])
      else metrics.observe(name, 'Help', () => 1)
    }
    const outcome = await tool('promtool', ['check', 'metrics'], await prometheusText([metrics.snapshot()]))
    const complaints = outcome!.err.split('\n').filter(line => line !== '')
    t.same(
      complaints.filter(line => !line.startsWith('carillon_certificate_days_left ')),
      []
    )
  }
)

t.test(
  'promtool: alerts, their tests and the sample configuration → valid, and the tests pass',
  { skip: unless('promtool') },
  async t => {
    for (const words of [
      ['check', 'rules', 'alerts.yaml'],
      ['test', 'rules', 'alerts.test.yaml'],
      ['check', 'config', '--syntax-only', 'prometheus.yaml']
    ]) {
      const outcome = await tool('promtool', [...words.slice(0, -1), join(rules, words.at(-1)!)])
      t.equal(outcome?.status, 0, `${words.join(' ')}: ${outcome?.out}${outcome?.err}`)
    }
  }
)

interface Dashboard {
  readonly panels: readonly {
    readonly id: number
    readonly title: string
    readonly gridPos: { readonly x: number; readonly y: number; readonly w: number; readonly h: number }
    readonly targets: readonly { readonly expr: string }[]
  }[]
}

const dashboard = JSON.parse(readFileSync(join(rules, 'dashboard.json'), 'utf8')) as Dashboard

t.test('Grafana dashboard → valid panels for Grafana 10, none overlapping', async t => {
  const source = object({ type: exactly('prometheus'), uid: exactly('${source}') }, 'type', 'uid')
  const panel = object(
    {
      id: whole,
      type: oneOf('timeseries'),
      title: someText,
      datasource: source,
      gridPos: object({ x: whole, y: whole, w: whole, h: whole }, 'x', 'y', 'w', 'h'),
      fieldConfig: object(
        { defaults: object({ unit: someText, min: whole }, 'unit'), overrides: listOf({}, 0) },
        'defaults',
        'overrides'
      ),
      targets: listOf(
        object({ refId: someText, datasource: source, expr: someText, legendFormat: text }, 'refId', 'datasource', 'expr')
      )
    },
    ...['id', 'type', 'title', 'datasource', 'gridPos', 'fieldConfig', 'targets']
  )
  checked(t, listOf(panel), dashboard.panels, 'its panels')
  t.equal(new Set(dashboard.panels.map(({ id }) => id)).size, dashboard.panels.length)
  const squares = dashboard.panels.flatMap(({ gridPos: { x, y, w, h } }) =>
    Array.from({ length: w * h }, (_, index) => `${x + (index % w)},${y + Math.floor(index / w)}`)
  )
  t.equal(new Set(squares).size, squares.length, 'no panels overlap')
  t.ok(dashboard.panels.every(({ gridPos: { x, w } }) => x + w <= 24))
})

t.test('promtool: the queries of the dashboard → valid', { skip: unless('promtool') }, async t => {
  const recorded = dashboard.panels.flatMap(({ targets }, panel) =>
    targets.map(({ expr }, index) => ({ record: `panel:${panel}:${index}`, expr: expr.replaceAll('$__rate_interval', '5m') }))
  )
  const file = join(temporaryDirectory(t), 'queries.json')
  writeFileSync(file, JSON.stringify({ groups: [{ name: 'dashboard', rules: recorded }] }))
  const outcome = await tool('promtool', ['check', 'rules', file])
  t.equal(outcome?.status, 0, `${outcome?.out}${outcome?.err}`)
})
