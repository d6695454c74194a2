import { headers as newHeaders } from 'nats'
import type { Test } from 'tap'
import { connect } from '../../../api/client/client.ts'
import { connectToNats } from '../../../bus/nats/nats-connect.ts'
import type { DevCluster } from '../../../deploy/dev.ts'
import { fits } from '../../patterns.ts'

type Door = (bucket: string, body: string) => Promise<{ readonly status: number; readonly text: string }>

const timeoutMs = 30_000
const write = (members: string): string => `{"op":"write","key":"bad","value":1,${members}}`
const mail = (members: string): string => write(`"jobs":{"first":{},"mail":{${members}}}`)
const refusals: readonly (readonly [string, number, RegExp])[] = [
  ['{"op":', 400, /not valid JSON/],
  ['{"op":"put"}', 400, /"get" or "write"/],
  ['{"op":"write","key":"bad"}', 400, /no "value"/],
  ['{"op":"get","key":"\\ud800"}', 400, /surrogate/],
  [write('"ttl":5'), 400, /unknown member "ttl"/],
  [write('"create":true,"if_match":"*"'), 400, /cannot be used together/],
  [write('"if_match":""'), 400, /"if_match"/],
  [write('"if_match":"*"'), 412, /has no value/],
  [write('"jobs":{"a b":{}}'), 400, /name of a job/],
  [mail('"priority":1'), 400, /"mail" has the unknown member "priority"/],
  [mail('"delay":-1'), 400, /delay is -1/],
  [mail('"delay":"5"'), 400, /delay is "5"/],
  [mail('"at":1800000000'), 400, /not seconds/],
  [mail('"at":{"getTime":1}'), 400, /milliseconds/],
  [mail('"data":{"id":9007199254740993}'), 400, /9007199254740993 at id.*as a string/],
  [mail('"data":100000000000000000000000'), 400, /as a string/],
  [mail('"data":1e999'), 400, /as a string/],
  [mail(`"data":"${'x'.repeat(10_000)}"`), 413, /over the limit/],
  [mail(`"data":"${'x'.repeat(100_000)}"`), 413, /10240/]
]

/** The request for jobs has one contract over HTTP and NATS. */
export async function jobsAtDoors(t: Test, { hosts, servers }: DevCluster): Promise<void> {
  const store = await connect({ servers, timeoutMs })
  const connection = await connectToNats({ servers: servers[0]! })
  const doors: Record<string, Door> = {
    async http(bucket, body) {
      const url = `http://127.0.0.1:${hosts[0]!.httpPort}/api/v1/buckets/${bucket}/jobs?timeout=${timeoutMs}`
      const reply = await fetch(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body })
      return { status: reply.status, text: await reply.text() }
    },
    async nats(bucket, body) {
      const headers = newHeaders()
      headers.set('Carillon-Timeout', String(timeoutMs))
      const reply = await connection.request(`carillon.kv.jobs.${bucket}`, body, { headers, timeout: timeoutMs })
      return { status: Number(reply.headers?.get('Nats-Service-Error-Code') || 200), text: reply.string() }
    }
  }
  for (const [name, door] of Object.entries(doors))
    await t.test(`jobs over ${name}: conditions hold, values stay exact, and bad input changes nothing`, async t => {
      const bucket = `jobs-${name}`
      const ask = async (body: string | object) => {
        const { status, text } = await door(bucket, typeof body === 'string' ? body : JSON.stringify({ key: 'k', ...body }))
        return { ...(JSON.parse(text) as { etag: string; jobs: unknown[] }), status, text }
      }
      fits(t, await ask(mail('')), { status: 400, detail: /type=consistent jobs=on/ })
      await store.bucket(bucket).configure({ type: 'consistent', jobs: 'on' })
      for (const [body, status, detail] of refusals) fits(t, await ask(body), { status, detail }, body.slice(0, 100))
      for (const each of [bucket, `_jobs-${bucket}`])
        for await (const key of store.bucket(each).keys()) t.fail(`${String(key)} exists`)
      fits(t, await ask({ op: 'get' }), { status: 404 })

      const value = '{"id": 9007199254740993, "price": 1.10}'
      const create = `{"op":"write","key":"k","create":true,"value":${value},"jobs":{"mail":{"data":[1]},"later":{"at":4e12}}}`
      const created = await Promise.all([create, create, create].map(ask))
      t.same(
        created.map(({ status }) => status).sort((a, b) => a - b),
        [200, 409, 409]
      )
      const { etag } = created.find(({ status }) => status === 200)!
      const later = { name: 'later', data: null, state: 'waiting', due_ms: 4e12, attempt: 0, error: null }
      fits(t, await ask({ op: 'get' }), { etag, jobs: [{ name: 'mail', data: [1], state: 'due' }, later] })
      const stop = new AbortController()
      await store.withJobs(bucket).work({ mail: () => stop.abort() }, { signal: stop.signal })
      const read = await ask({ op: 'get' })
      fits(t, read.jobs, [later])
      t.ok(read.text.includes(value), 'a worker has left the value as it was sent')
      const cancel = { op: 'write', value: null, jobs: { later: null } }
      fits(t, await ask({ ...cancel, if_match: etag }), { status: 412 })
      fits(t, await ask({ ...cancel, if_match: read.etag }), { status: 200 })
      fits(t, await ask({ op: 'get' }), { value: null, jobs: [] })
      await Promise.all(['a', 'b', 'c', 'd', 'e'].map(job => ask({ op: 'write', value: 1, jobs: { [job]: { delay: 3600 } } })))
      t.equal((await ask({ op: 'get' })).jobs.length, 5, 'concurrent writers keep each other’s jobs')
    })
  await Promise.all([store.close(), connection.close()])
}
