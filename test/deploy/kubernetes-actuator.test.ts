import { mkdirSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type RequestListener } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { ScaleOrder } from '../../actors/moves/autoscaler-protocol.ts'
import { scaled } from '../../deploy/scale/actuator.ts'
import { kubernetesActuator, kubernetesOptions } from '../../deploy/scale/kubernetes-actuator.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'
import { fits } from '../patterns.ts'
import { issue } from './certificate-files.ts'

const token = 'eyJhbGciOiJSUzI1NiJ9.pod'
const path = '/apis/apps/v1/namespaces/shop/statefulsets/carillon/scale'
const order = (
  hosts: number,
  members = Array.from({ length: hosts - 1 }, (_, at) => `carillon-${at}`),
  left = ''
): ScaleOrder => ({ cluster: 'carillon', hosts, present: members.length, members, why: 'CPU at 130 %', left })

/** Reply of a Kubernetes 1.29 API server to `GET …/scale`, with other names and times. */
const scaleObject = {
  kind: 'Scale',
  apiVersion: 'autoscaling/v1',
  metadata: {
    name: 'carillon',
    namespace: 'shop',
    uid: 'c0ffee00-0000-4000-8000-000000000001',
    resourceVersion: '4711',
    creationTimestamp: '2024-05-01T08:00:00Z'
  },
  spec: { replicas: 3 },
  status: { replicas: 3, selector: 'app.kubernetes.io/name=carillon' }
}

interface Call {
  readonly method: string
  readonly url: string
  readonly authorization: string
  readonly body: unknown
}

/** Refuses requests as an API server does: for a wrong token or path, or an outdated resource version. */
class ApiServer {
  readonly calls: Call[] = []
  scale = structuredClone(scaleObject)
  /** How often another client changes the scale between GET and PUT. */
  concurrentChanges = 0

  readonly handle: RequestListener = (request, response) => {
    void bodyOf(request).then(body => {
      const { method = '', url = '', headers } = request
      this.calls.push({ method, url, authorization: headers.authorization ?? '', body })
      const answer = (status: number, value: object): void => {
        response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(value))
      }
      const refuse = (code: number, reason: string, message: string): void =>
        answer(code, { kind: 'Status', apiVersion: 'v1', status: 'Failure', message, reason, code })
      if (headers.authorization !== `Bearer ${token}`) return refuse(401, 'Unauthorized', 'Unauthorized')
      if (url !== path) return refuse(404, 'NotFound', `statefulsets.apps "${url.split('/').at(-2)}" not found`)
      if (method === 'GET') {
        answer(200, this.scale)
        if (this.concurrentChanges-- > 0) this.scale.metadata.resourceVersion += '0'
        return
      }
      const sent = body as typeof scaleObject
      if (method !== 'PUT' || headers['content-type'] !== 'application/json') return refuse(415, 'UnsupportedMediaType', 'no')
      if (sent.metadata.resourceVersion !== this.scale.metadata.resourceVersion)
        return refuse(
          409,
          'Conflict',
          'the object has been modified; please apply your changes to the latest version and try again'
        )
      this.scale = { ...sent, metadata: { ...sent.metadata, resourceVersion: '4713' } }
      answer(200, this.scale)
    })
  }
}

async function bodyOf(request: IncomingMessage): Promise<unknown> {
  let text = ''
  for await (const part of request.setEncoding('utf8')) text += part
  return text === '' ? undefined : JSON.parse(text)
}

function accountIn(folder: string, ca = 'none needed'): string {
  const account = join(folder, 'serviceaccount')
  mkdirSync(account, { recursive: true })
  writeFileSync(join(account, 'token'), `${token}\n`)
  writeFileSync(join(account, 'namespace'), 'shop')
  writeFileSync(join(account, 'ca.crt'), ca)
  return account
}

async function rig(t: Test, statefulSet = 'carillon') {
  const api = new ApiServer()
  const server = createServer(api.handle)
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => server.close())
  const account = accountIn(temporaryDirectory(t))
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { api, account, actuator: kubernetesActuator(() => ({ statefulSet, server: url, account })) }
}

t.test(
  'kubernetes: 4 replicas instead of 3 → the scale is read, and written with its version; already 4 → only read',
  async t => {
    const { api, actuator } = await rig(t)
    t.equal(await scaled(actuator, order(4)), undefined)
    t.same(
      api.calls.map(({ method, url, authorization }) => [method, url, authorization]),
      [
        ['GET', path, `Bearer ${token}`],
        ['PUT', path, `Bearer ${token}`]
      ]
    )
    t.same(api.calls[1]!.body, { ...scaleObject, spec: { replicas: 4 } })
    t.match(await scaled(actuator, order(4)), /carillon-3 was already requested, but has not joined/)
    t.equal(api.calls.length, 3, 'only read')
  }
)

t.test('kubernetes: three more hosts, and a gap among the pods → three pods above the highest, in one write', async t => {
  const { api, actuator } = await rig(t)
  await actuator.scale({ ...order(6), present: 3, members: ['carillon-0', 'carillon-1', 'carillon-3'] })
  t.same([api.scale.spec.replicas, api.calls.length], [7, 2])
})

t.test('kubernetes: a concurrent change, a wrong token, an unknown set or no server → the reason is reported', async t => {
  const concurrent = await rig(t)
  concurrent.api.concurrentChanges = 6
  t.match(await scaled(concurrent.actuator, order(4)), /PUT .*scale with 409: the object has been modified/)
  t.equal(concurrent.api.scale.spec.replicas, 3)
  t.equal(await scaled(concurrent.actuator, order(4)), undefined, 'two conflicts are retried at once')
  const unauthorized = await rig(t)
  writeFileSync(join(unauthorized.account, 'token'), 'another')
  t.match(await scaled(unauthorized.actuator, order(4)), /with 401: Unauthorized/)
  writeFileSync(join(unauthorized.account, 'token'), token)
  t.equal(await scaled(unauthorized.actuator, order(4)), undefined, 'the token is read again')
  const other = await rig(t, 'wrong')
  t.match(await scaled(other.actuator, order(4)), /with 404: statefulsets\.apps "wrong" not found/)
  const account = accountIn(temporaryDirectory(t))
  const unreachable = kubernetesActuator(() => ({ statefulSet: 'carillon', server: 'http://127.0.0.1:9', account }))
  t.match(await scaled(unreachable, order(4)), /Kubernetes cannot be reached at http:\/\/127\.0\.0\.1:9/)
})

t.test('kubernetes: gaps, pods that start, hosts with other names → only the pod of the host that has left goes', async t => {
  const { api, actuator } = await rig(t)
  const cases: [replicas: number, members: string, left: string, then: number, refusal?: RegExp][] = [
    [4, '0 1 2', '3', 3],
    [3, '0 1 2', '3', 3],
    [5, '0 2 3', '4', 4],
    [11, '0 1 9', '10', 10],
    [5, '0 1 3 4', '2', 5, /only its highest-numbered pod.*delete the volume claim data-carillon-2/],
    [6, '0 1 2', '3', 6, /only its highest-numbered pod/],
    [4, '1 2 4', '3', 4, /only its highest-numbered pod/],
    [4, '0 2 3', '', 5],
    [7, '0 1 2', '', 7, /already requested/],
    [3, '0 1 2 vm-40', '', 4],
    [3, '0 1 2', 'vm-2', 3],
    [4, 'eu-0 eu-1 eu-2', 'eu-3', 3],
    [4, 'a b c', 'd', 4, /cannot determine which pod/]
  ]
  const named = (name: string): string => name.replace(/^\d/, 'carillon-$&')
  for (const [replicas, members, left, then, refusal] of cases) {
    api.scale.spec.replicas = replicas
    const names = members.split(' ').map(named)
    const why = await scaled(actuator, order(names.length + (left === '' ? 1 : 0), names, named(left)))
    fits(t, [api.scale.spec.replicas, why ?? 'done'], [then, refusal ?? /^done$/], `${members}, left: ${left}`)
  }
})

t.test('kubernetes: in a pod → the address from its environment; elsewhere → an error that says so', async t => {
  t.match(
    kubernetesOptions({ KUBERNETES_SERVICE_HOST: '10.0.0.1', KUBERNETES_SERVICE_PORT: '6443' }, 'c').server,
    'https://10.0.0.1:6443'
  )
  t.equal(kubernetesOptions({ KUBERNETES_SERVICE_HOST: 'fd00::1' }, 'c').server, 'https://[fd00::1]:443')
  const outside = kubernetesActuator(() => kubernetesOptions({}, 'carillon'))
  t.match(await scaled(outside, order(4)), /run this host in a Kubernetes pod/)
})

t.test('kubernetes: TLS → only a server with a certificate of the account’s CA is trusted', async t => {
  const folder = temporaryDirectory(t)
  const { ca, cert, key } = await issue(t, '127.0.0.1')
  const api = new ApiServer()
  const server = createTlsServer({ key, cert }, api.handle)
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => server.close())
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`
  const of = (account: string) => kubernetesActuator(() => ({ statefulSet: 'carillon', server: url, account }))
  t.equal(await scaled(of(accountIn(folder, ca)), order(5)), undefined)
  t.equal(api.scale.spec.replicas, 5)
  t.match(await scaled(of(accountIn(temporaryDirectory(t))), order(6)), /cannot be reached/)
  t.equal(api.scale.spec.replicas, 5)
})
