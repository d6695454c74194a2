import t from 'tap'
import { feedServerName } from '../../actors/feed/feed-protocol.ts'
import { operations, requests } from '../../ops/operations.ts'
import { routeNeeds } from '../../api/http/authentication.ts'
import { ClientDoor } from '../../api/nats/client-door.ts'
import type { clientRequestOf } from '../../api/nats/client-request.ts'
import { addressOf, type Bus, type Envelope, refTo, threadAddressOf } from '../../bus/bus.ts'
import { kvOperations, kvUses, subjectScheme, threadSubscriptions } from '../../bus/subjects/subject.ts'
import { userPermissions } from '../../bus/subjects/user-permissions.ts'
import type { Fault } from '../../model/fault.ts'
import { keyOfText } from '../../model/key.ts'
import { silentLog } from '../../runtime/log.ts'
import { silentMetrics } from '../../runtime/metrics/metrics.ts'
import { httpRig } from './http/http-rig.ts'
import { memoryDoors } from './memory-doors.ts'
import { isAllowed, people, type Person } from './people.ts'
import { clusterToken, gateFor } from './user-tokens.ts'
import { limitsOf } from './client/client-allowance.ts'

/*
 * Every door × everything that it takes × role and grant × bucket. The lists come from the product, so a new route, request,
 * operation or subject is tested without a change here, or fails until it says what it needs.
 */

const everybody = await people()
const key = 'eu-1'
const operationNeeds = Object.values(operations).flatMap(({ routes, right }) =>
  routes.map(({ route }) => [route, right] as const)
)
const allNeeds = [...operationNeeds, ...Object.entries(routeNeeds)]

/** Bodies of routes whose keys are in the body. A new route with `keys` needs one, unless its key is in the path. */
const bodies: Readonly<Record<string, unknown>> = {
  'POST /api/v1/store': { key, value: 1 },
  'PUT /api/v1/store': { key, value: 1 },
  'DELETE /api/v1/store': { key },
  'PUT /api/v1/store/:key': { value: 1 },
  'PUT /api/v1/buckets/:bucket/keys/:key': 1,
  'POST /api/v1/buckets/:bucket/keys/:key': { increment: 1 },
  'POST /api/v1/buckets/:bucket/batch': {
    operations: [
      { op: 'get', key },
      { op: 'put', key, value: 1 }
    ]
  }
}

/** Statuses of the reply, and of each operation in it. */
function statusesOf(given: { statusCode: number; body: string }): readonly number[] {
  const inBatch = [...given.body.matchAll(/"status":(\d{3})/g)].map(([, status]) => Number(status))
  return [given.statusCode, ...inBatch]
}

t.test('I25: every HTTP route × role × grant × bucket → only what its declaration allows; a stranger gets 401', async t => {
  const { ask, app } = await httpRig(t, { settings: { token: clusterToken }, gate: gateFor(...everybody) })
  const streamStatusOf = async (url: string, { headers }: Person): Promise<number> => {
    const reply = await app.inject({ url, headers, payloadAsStream: true })
    // The door cuts it off when it closes.
    reply.stream().on('error', () => {})
    return reply.statusCode
  }
  const strangers = allNeeds.filter(([, need]) => need === 'open').map(([route]) => route)
  const files = ['console', 'console/', 'console/:file', 'docs', 'docs/', 'docs/static/:file', 'docs/static/theme/token.js']
  t.same(strangers, ['GET /healthz', ...files.map(path => `GET /${path}`)], 'a probe, and files without data')
  const checks = allNeeds.flatMap(([route, need]) => {
    const [method = '', path = ''] = route.split(' ')
    t.ok(app.hasRoute({ method, url: path }), `${route} exists: remove it from routeNeeds otherwise`)
    return (path.includes(':bucket') || need === 'keys' ? ['mine', 'other'] : ['mine']).map(async bucket => {
      const url = path.replace(':bucket', bucket).replace(':key', key).replaceAll(/:\w+/g, 'zz').replace('*', 'json')
      const inQuery = ['range', 'clear', 'group'].includes(need)
        ? '?prefix=eu-'
        : path.includes('/store')
          ? `?bucket=${bucket}`
          : ''
      const body = method === 'GET' ? undefined : (bodies[route] ?? {})
      t.equal((await ask(method, url + inQuery, body)).statusCode === 401, need !== 'open', `${route}, a stranger`)
      const used = { bucket, key, isWrite: method !== 'GET' }
      const check = async (person: Person): Promise<void> => {
        const statuses = /\/(?:events|changes)$/.test(path)
          ? [await streamStatusOf(url + inQuery, person)]
          : statusesOf(await ask(method, url + inQuery, body, person.headers))
        const isRefused = statuses.includes(403)
        t.equal(!isRefused, isAllowed(person, need, used), `${route} of ${bucket}, ${person.user.name}: ${statuses.join()}`)
      }
      await Promise.all(everybody.map(check))
    })
  })
  await Promise.all(checks)
})

t.test('I25: every NATS operation and admin request × role × grant × bucket → only what its declaration allows', async t => {
  const { ask, subjects } = await memoryDoors(t, gateFor(...everybody))
  const payloads: Readonly<Record<string, unknown>> = {
    put: '1',
    create: '1',
    update: { increment: 1 },
    batch: bodies['POST /api/v1/buckets/:bucket/batch']
  }
  const isRefused = (outcome: string): boolean => outcome === 'denied' || outcome === '403'
  const inHeader = { 'Carillon-Key': Buffer.from(key).toString('base64url') }
  for (const person of everybody) {
    const { user } = person
    const admin = `carillon.admin.@${user.name}`
    const checks: Promise<unknown>[] = [...requests].flatMap(([name, { right: need }]) =>
      (['range', 'clear', 'drop', 'group', 'bucket'].includes(need) ? ['mine', 'other'] : ['mine']).map(async bucket => {
        const outcome = await ask(user, `${admin}.${name}`, { bucket, prefix: 'eu-', host: 'zz', user: 'zz', limit: 1 })
        t.equal(!isRefused(outcome), isAllowed(person, need, { bucket, key }), `${name} of ${bucket}, ${user.name}: ${outcome}`)
      })
    )
    for (const bucket of ['mine', 'other']) {
      for (const operation of kvOperations) {
        const payload = payloads[operation]
        const allowed = isAllowed(person, operation === 'jobs' ? 'jobs' : 'keys', {
          bucket,
          key,
          isWrite: kvUses[operation] === 'write'
        })
        const hasKeysInPayload = operation === 'batch' || operation === 'jobs'
        const subjectOf = (start: string): string =>
          `carillon.kv.${start}${operation}.${bucket}${hasKeysInPayload ? '' : `.${key}`}`
        const about = `${operation} of ${bucket}, ${user.name}`
        checks.push(
          ask(user, subjectOf(`@${user.name}.`), payload).then(outcome =>
            t.equal(!isRefused(outcome), allowed, `${about}: ${outcome}`)
          ),
          // A nats-server lets these through only if it can see that the whole bucket is granted.
          ask(user, subjectOf(''), payload).then(outcome =>
            t.equal(!isRefused(outcome), allowed && !person.reads.includes('eu-'), `${about}, plain: ${outcome}`)
          )
        )
        if (!hasKeysInPayload)
          checks.push(
            ask(user, `carillon.kv.@${user.name}.${operation}.${bucket}`, payload, inHeader).then(outcome =>
              t.equal(!isRefused(outcome), allowed, `${about}, key in the header: ${outcome}`)
            )
          )
      }
      const terms = { prefix: 'eu-', wait_ms: 0 }
      const allowed = isAllowed(person, 'range', { bucket, key: 'eu-' })
      const named = await ask(user, `carillon.kv.@${user.name}.changes.${bucket}`, terms)
      t.equal(!isRefused(named), allowed, `changes of ${bucket}, ${user.name}: ${named}`)
      const plain = await ask(user, `carillon.kv.changes.${bucket}`, terms)
      t.equal(!isRefused(plain), allowed && !person.reads.includes('eu-'), `changes of ${bucket}, plain, ${user.name}: ${plain}`)
    }
    await Promise.all(checks)
  }

  // Hosts subscribe to more than this. Users can reach none of it, unless it is in this list.
  const thread = threadAddressOf('a', 'data-0')
  const heard = [
    ...subjects,
    ...(['a', 'c'] as const).flatMap(door => threadSubscriptions(subjectScheme('carillon', door), thread))
  ]
  const permitted = everybody.flatMap(({ user }) => userPermissions(user, 'carillon', 'carillon', 'a').publish)
  const open = [...new Set(heard)].filter(subject => permitted.some(each => canMeet(each, subject)))
  const service = ['PING', 'INFO'].map(verb => `$SRV.${verb}`)
  t.same(
    open
      .map(subject => subject.replace(/(?<=^\$SRV\.(?:PING|INFO))\..*/, ''))
      .filter((each, at, all) => all.indexOf(each) === at)
      .toSorted(),
    [
      ...service,
      '$SRV.EVENTS.carillon',
      'carillon.admin.>',
      'carillon.at.a.admin.>',
      'carillon.at.a.kv.>',
      'carillon.at.a.ring',
      'carillon.c.a.data-0.>',
      'carillon.kv.>',
      'carillon.ring'
    ].toSorted()
  )
})

/** Whether some subject matches both patterns. */
function canMeet(one: string, other: string): boolean {
  const [a, b] = [one.split('.'), other.split('.')]
  for (let at = 0; at < Math.max(a.length, b.length); at++) {
    const [first, second] = [a[at], b[at]]
    if (first === undefined || second === undefined) return false
    if (first === '>' || second === '>') return true
    if (first !== second && first !== '*' && second !== '*') return false
  }
  return true
}

type Kind = Exclude<ReturnType<typeof clientRequestOf>, Fault>['kind'] | 'pull-changes'

t.test('I25: every request of the TypeScript client × role × grant × bucket → only what the grants allow', async t => {
  const write = { context: undefined, ifMatch: '', hops: 0 }
  const pair = { ...write, value: new Uint8Array(1), contentType: 'text/plain', mode: 'put', ttlSeconds: 0 }
  const peek = { slot: 0, isDigest: false, number: 1 }
  // The type checker asks for each kind that the door accepts.
  const messages: Readonly<Record<Kind, { readonly members: object; readonly need: 'keys' | 'range' | 'open'; isWrite?: true }>> =
    {
      get: { members: { hops: 0 }, need: 'keys' },
      put: { members: pair, need: 'keys', isWrite: true },
      delete: { members: write, need: 'keys', isWrite: true },
      peek: { members: { ...peek, epoch: '' }, need: 'keys' },
      'peek-list': { members: { epoch: '' }, need: 'keys' },
      'host-check': { members: { put: 1 }, need: 'open' },
      'pull-changes': { members: { prefix: 'eu-' }, need: 'range' }
    }
  const gate = gateFor(...everybody)
  const thread = threadAddressOf('a', 'data-0')
  for (const person of everybody) {
    const answers: string[] = []
    const bus = { thread, listen() {}, flush() {}, send: ({ message }: Envelope) => answers.push(message.kind) } as unknown as Bus
    const door = new ClientDoor({
      bus,
      coordinator: 'coordinator',
      pairBytesMax: 1_000,
      limits: limitsOf(),
      accessOfSender: () => gate.accessOfUser(person.user.name),
      now: () => 0,
      log: silentLog,
      metrics: silentMetrics
    })
    door.open({ deliver: () => answers.push('taken'), delivered() {} })
    for (const [kind, { members, need, isWrite = false }] of Object.entries(messages))
      for (const bucket of ['mine', 'other']) {
        answers.length = 0
        const asked = keyOfText(bucket, key)
        const replyTo = { address: 'client.x.store', correlation: 1, incarnation: 0 }
        const message = { kind, bucket, key: asked, asked: [{ ...peek, key: asked }], options: {}, ...members, replyTo } as never
        const to = refTo(addressOf(thread, kind === 'pull-changes' ? feedServerName : 'coordinator'))
        door.deliver({ to, lane: 'data', budgetMs: 100, traceparent: undefined, message })
        const allowed = isAllowed(person, need, { bucket, key, isWrite })
        t.same(answers, [allowed ? 'taken' : 'refused'], `${kind} of ${bucket}, ${person.user.name}`)
      }
  }
})
