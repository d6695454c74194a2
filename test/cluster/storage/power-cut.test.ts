// test: seconds 180
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { CarillonProcess } from '../carillon-process.ts'
import { freeBasePort, temporaryDirectory } from '../cluster-rig.ts'

t.test('two hosts are killed and started at once → both are ready; one is killed again → the other takes requests', async t => {
  const data = temporaryDirectory(t)
  const base = await freeBasePort()
  const all = [1, 2]
  const routes = all.map(index => `127.0.0.1:${base + 550 + index}`).join()
  const start = (index: number, ...more: string[]): CarillonProcess => {
    const ports = ['--http-port', base + index, '--nats-port', base + 350 + index, '--route-port', base + 550 + index]
    const words = ['host', '--name', `pod-${index}`, '--data', `${data}/${index}`, '--monitor-port', base + 750 + index, ...ports]
    return new CarillonProcess(t, [...words.map(String), ...more])
  }
  const status = async (index: number, path: string): Promise<number> => {
    const url = `http://127.0.0.1:${base + index}${path}`
    const answer = await fetch(url, { signal: AbortSignal.timeout(5_000) }).catch(() => undefined)
    await answer?.body?.cancel()
    return answer?.status ?? 0
  }
  const areReady = async (): Promise<boolean> => {
    const answers = await Promise.all(all.flatMap(index => [status(index, '/healthz?ready'), status(index, '/readyz')]))
    return answers.every(each => each === 200)
  }

  const before = [start(1, '--threads', '1', '--founding-hosts', '2'), start(2, '--threads', '1', '--join', routes)]
  await until('the cluster is ready', areReady, 60_000)
  const put = await fetch(`http://127.0.0.1:${base + 1}/api/v1/store/bell`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: '{"value":"ding"}'
  })
  t.equal(put.status, 201)

  await Promise.all(before.map(host => host.signal('SIGKILL')))
  const [first] = all.map(index => start(index, '--threads', '2', '--join', routes))
  await until('both hosts are ready again', areReady, 60_000)
  for (const index of all) t.equal(await status(index, '/api/v1/store/bell?r=2'), 200, `pod-${index}`)

  await first!.signal('SIGKILL')
  await until('the other one has no quorum', async () => (await status(2, '/readyz')) === 503)
  t.equal(await status(2, '/healthz?ready'), 200, 'clients can still use it')
  t.equal(await status(2, '/api/v1/store/bell?r=1'), 200)
})
