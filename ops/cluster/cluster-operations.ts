import { fittingRows, nextCursor, pageOf } from '../list-page.ts'
import { httpOperation, operation } from '../operation.ts'
import { pageCursor, parameter } from '../parameter.ts'
import { json, schema } from '../schema.ts'

const { any, text, texts, whole, number, choice, flag, list, object, objects, orNull } = schema

const compaction = json('The compaction', {
  host: text(),
  state: choice(['running', 'done', 'failed']),
  packing: choice(['on', 'off'], 'Present if the request had it'),
  divide: flag('Present if it divides the table'),
  began_ms: whole('Milliseconds since 1970'),
  done_share: number(),
  bytes_before: whole('Size of all files of the host'),
  bytes_after: orNull(whole()),
  error: text('Reason if the compaction failed')
})

export const clusterOperations = {
  alive: httpOperation({
    summary:
      'Whether the host is alive. With the ready parameter: whether it can serve requests, regardless of other hosts. Needs no credentials',
    route: 'GET /healthz',
    tag: 'health',
    right: 'open',
    parameters: { ready: parameter.text() },
    reply: json('Alive, or ready', { status: text() }),
    errors: [json('Not ready', { status: text() }, 503)]
  }),
  ready: httpOperation({
    summary: 'Whether this host is a member of the ring, answers requests and reaches a quorum of every partition',
    route: 'GET /readyz',
    tag: 'health',
    right: 'reader',
    reply: json('Ready', { status: text() }),
    errors: [json('Not ready', { status: text(), missing: texts() }, 503)]
  }),
  metrics: operation({
    summary: 'Prometheus metrics of this host',
    route: 'GET /metrics',
    tag: 'health',
    right: 'reader',
    effect: 'reads',
    reply: { status: 200, description: 'Metrics', body: ['text/plain', text()] },
    handle: (admin, _, { sender }) => admin.metrics(sender)
  }),
  cluster: operation({
    summary: 'The hosts of the cluster',
    route: 'GET /api/v1/cluster',
    right: 'reader',
    effect: 'reads',
    reply: json('Cluster', {
      cluster: text(),
      epoch: text(),
      datacenters: texts(),
      wire: orNull(whole('Version of the wire protocol that all hosts support')),
      hosts: objects(),
      hosts_needed: whole('Hosts that a datacenter must keep: the highest n of any bucket'),
      lowest_n: whole('The lowest n of any bucket'),
      removed: texts('Names of the hosts that were removed and may not rejoin; absent if none'),
      plan: any(),
      health: object(
        {
          healthy: flag(),
          reasons: objects({
            code: text(),
            severity: choice(['problem', 'warning', 'note']),
            host: orNull(text()),
            detail: text()
          })
        },
        'True if and only if there are no reasons'
      )
    }),
    handle: admin => admin.cluster()
  }),
  ring: operation({
    summary: 'The hosts that own each partition',
    route: 'GET /api/v1/ring',
    right: 'reader',
    effect: 'reads',
    reply: json('Ring', {
      epoch: text(),
      partitions: whole(),
      replicas: whole(),
      placement: choice(['teams', 'spread']),
      placement_in_effect: choice(['teams', 'spread']),
      owners: list(texts())
    }),
    handle: admin => admin.ring()
  }),
  moves: operation({
    summary: 'The replicas that are moving, and which of them are copied',
    route: 'GET /api/v1/ring/moves',
    right: 'reader',
    effect: 'reads',
    parameters: { cursor: pageCursor },
    reply: json('Moves', {
      moves: objects({ partition: whole(), host: text(), copied: flag() }),
      bytes: whole('Fetched so far'),
      blocked_by: texts('Hosts that are down, and that the change waits for; absent if none'),
      cursor: nextCursor
    }),
    errors: [400],
    async handle(admin, { cursor }) {
      const { moves, ...progress } = await admin.moves()
      const { rows, ...next } = pageOf(moves, cursor, ({ partition, host }) => `${String(partition).padStart(5, '0')} ${host}`)
      return { moves: rows, ...progress, ...next }
    }
  }),
  events: httpOperation({
    summary: 'Changes of the cluster as server-sent events',
    route: 'GET /api/v1/events',
    right: 'reader',
    reply: { status: 200, description: 'Events', body: ['text/event-stream', text()] }
  }),
  checkup: operation({
    summary: 'Machine, connections, crashes and hints of every host, for `carillon doctor`',
    right: 'reader',
    effect: 'reads',
    handle: (admin, _, { sender }) => admin.checkup(sender)
  }),
  findings: operation({
    summary: 'What is wrong with hosts, jobs and groups, with suggested fixes; up to 30 s old',
    route: 'GET /api/v1/findings',
    right: 'reader',
    effect: 'reads',
    reply: json('Findings, the worst first', {
      findings: objects({
        severity: choice(['problem', 'warning']),
        code: text(),
        hosts: texts(),
        detail: text(),
        headline: text('The first part of `detail`; only present if `detail` continues with an explanation'),
        remedy: text(),
        ways: objects({ text: text(), commands: texts() }),
        workaround: text('The part of `remedy` that helps while hosts remain unavailable, if there is one'),
        caused_by: texts('Names of the unavailable hosts that cause this finding, if any')
      })
    }),
    handle: async (admin, _, { sender }) => ({ findings: fittingRows(await admin.findings(sender)) })
  }),
  compact: operation({
    summary: 'Start shrinking the files of a host, unless that is in progress',
    route: 'POST /api/v1/compact',
    right: 'operator',
    effect: 'changes',
    parameters: {
      host: parameter.host(),
      packing: parameter.choice(
        ['on', 'off'],
        '',
        'Also pack the records with dictionaries from now on, or unpack them for 0.4.0'
      ),
      divide: parameter.flag('Also divide the table into several files. Releases up to 0.6.0 then refuse the directory')
    },
    reply: { ...compaction, status: 202 },
    errors: [400, 404, 507],
    handle: (admin, { host, packing, divide }) =>
      admin.compaction(host, 'begin-compaction', { packing: packing || undefined, divide: divide || undefined })
  }),
  compaction: operation({
    summary: 'Progress or outcome of the last compaction of a host',
    route: 'GET /api/v1/compact',
    right: 'reader',
    effect: 'reads',
    parameters: { host: parameter.host() },
    reply: compaction,
    errors: [400, 404],
    handle: (admin, { host }) => admin.compaction(host, 'describe-compaction')
  }),
  replication: operation({
    summary: 'Writes that each datacenter has not yet delivered to the others: the number of keys, and the age of the oldest',
    route: 'GET /api/v1/replication',
    right: 'reader',
    effect: 'reads',
    reply: json('Replication', { pairs: objects(), hosts: objects() }),
    handle: admin => admin.replication()
  }),
  'replication-keys': operation({
    summary: 'Keys whose latest write has not reached a datacenter, one page at a time',
    notes: 'Continue until `cursor` is null.',
    route: 'GET /api/v1/replication/keys',
    right: 'operator',
    effect: 'reads',
    parameters: { to: parameter.text(), cursor: parameter.text(), limit: parameter.text('Keys per page; default 100') },
    reply: json('Page', { keys: objects(), cursor: any() }),
    errors: [400],
    handle: (admin, { to = '', cursor = '', limit = '100' }) => admin.owedKeys({ to, cursor, limit: Number(limit) })
  })
}
