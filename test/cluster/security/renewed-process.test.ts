// test: seconds 120
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { issue, TlsFiles } from '../../deploy/certificate-files.ts'
import { CarillonProcess } from '../carillon-process.ts'
import { freeBasePort, temporaryDirectory } from '../cluster-rig.ts'
import { askTls } from './secured-rig.ts'
import { serialAt, serialOf } from './shown-certificate.ts'

t.test(
  'carillon host: its certificates are replaced → used within seconds, or at once after SIGHUP, which ends no start or stop; their copies are deleted at the end',
  async t => {
    const first = await issue(t, 'a.example', 40)
    const [second, third] = [await issue(t, 'a.example', 10, first), await issue(t, 'a.example', 30, first)]
    const files = new TlsFiles(t, first)
    const { tlsCa, tlsCert, tlsKey } = files.settings
    const base = await freeBasePort()
    const token = randomBytes(16).toString('hex')
    const data = join(temporaryDirectory(t), 'data')
    const ports = ['--http-port', `${base + 1}`, '--nats-port', `${base + 351}`, '--route-port', `${base + 551}`]
    const tls = ['--tls-ca', tlsCa, '--tls-cert', tlsCert, '--tls-key', tlsKey]
    const host = new CarillonProcess(
      t,
      ['host', '--name', 'a', '--data', data, '--threads', '1', ...ports, '--monitor-port', `${base + 751}`, ...tls],
      { CARILLON_TOKEN: token }
    )
    await until('the start has begun', () => existsSync(data), 30_000)
    host.child.kill('SIGHUP')
    await host.says(/the host runs/)
    const http = `https://127.0.0.1:${base + 1}`
    const shown = (): Promise<string[]> =>
      Promise.all([serialAt(http, false, first), serialAt(`127.0.0.1:${base + 351}`, true, first)])
    const isShown = async (cert: string): Promise<boolean> => (await shown()).every(each => each === serialOf(cert))
    const daysLeft = async (): Promise<string | undefined> => {
      const { body } = await askTls(`${http}/metrics`, { ca: first.ca, token })
      return /^carillon_certificate_days_left\S* (\S+)$/m.exec(body)?.[1]
    }
    t.ok(await isShown(first.cert))
    t.equal(await daysLeft(), '39')
    t.notMatch(host.out + host.err, /expires soon/)

    files.replaceAll(second)
    await until('the host uses the new files by itself', () => isShown(second.cert), 30_000)
    await host.says(/expires soon/)
    t.equal(await daysLeft(), '9')

    files.replaceAll(third)
    const signalledMs = performance.now()
    host.child.kill('SIGHUP')
    await until('the host uses the new files after SIGHUP', () => isShown(third.cert), 8_000)
    t.comment(`${Math.round(performance.now() - signalledMs)} ms after SIGHUP`)
    const monitored = await fetch(`http://127.0.0.1:${base + 751}/varz`, { headers: { authorization: `Bearer ${token}` } })
    t.equal(monitored.status, 200, 'the monitor still works')
    host.child.kill('SIGTERM')
    await host.says(/the host is stopping/)
    t.same(await host.signal('SIGHUP'), { status: 0, signal: null })
    t.notOk((await readdir(join(data, 'nats'))).some(name => name.startsWith('tls')))
  }
)
