import type { Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import type { LogShown } from '../../ops/log/log.ts'
import type { DevCluster } from '../../deploy/dev.ts'
import type { SlowShown } from '../../ops/slow/slow.ts'
import { RawNatsClient } from '../api/nats/raw-nats-client.ts'
import { isStoppable } from '../../bus/server/nats-binary.ts'
import { natsBinary } from '../bus/nats-fixture.ts'
import { fits } from '../patterns.ts'
import { CarillonProcess } from './carillon-process.ts'
import { hasProc, processesWith } from './processes.ts'
import { ask } from './cluster-rig.ts'

/** Far more than a command takes, and far less than the time-outs of three hosts in a row. */
const boundMs = 15_000

interface Shown {
  readonly healthy: boolean
  readonly reasons: readonly { readonly host: string; readonly code: string }[]
  readonly silent?: readonly { readonly server: string }[]
  readonly hosts: readonly { readonly name: string; readonly state: string }[]
}

export async function silentHost(t: Test, cluster: DevCluster): Promise<void> {
  await t.test(
    'one of 3 hosts is frozen with its nats-server → every command works through the others, and names the frozen one',
    { skip: hasProc ? false : 'finding the processes needs /proc' },
    async t => {
      const [first, second, third] = cluster.servers as [string, string, string]
      const servers = [second, first, third].join(',')
      const run = async (...words: string[]) => {
        const beganMs = performance.now()
        const command = new CarillonProcess(t, [...words, '--servers', servers])
        const { status } = await command.ended
        const tookMs = performance.now() - beganMs
        t.ok(tookMs < boundMs, `${words.join(' ')}: ${Math.round(tookMs)} ms`)
        return { status, out: command.out, err: command.err }
      }
      fits(t, await run('put', 'bell', 'ding'), { status: 0, err: '' })
      await until('a healthy cluster', async () => JSON.parse((await run('status', '--json')).out).healthy === true)

      const frozen = processesWith(cluster.hosts[1]!.data).map(({ pid }) => pid)
      t.ok(frozen.length >= 2, 'the host and its nats-server')
      const signal = (name: NodeJS.Signals) => frozen.forEach(pid => process.kill(pid, name))
      signal('SIGSTOP')
      try {
        const named = `no answer from ${second}: it accepts connections but does not answer\n`
        for (const words of [
          ['status'],
          ['explain', 'bell'],
          ['hosts'],
          ['top'],
          ['ring'],
          ['keys'],
          ['plan'],
          ['log'],
          ['repair'],
          ['slow'],
          ['get', 'bell']
        ]) {
          const { status, err } = await run(...words)
          t.equal(status, 0, words.join(' '))
          t.ok(err.includes(named), `${words.join(' ')}: ${err}`)
        }
        const port = cluster.hosts[0]!.httpPort
        // Each interface names the request in its error, so that it can be looked up.
        const put = await run('put', 'bell', 'dong', '--write', '3', '--no-sloppy', '--timeout', '400')
        t.equal(put.status, 1)
        const url = `http://127.0.0.1:${port}/api/v1/store/bell?w=3&sloppy=false&timeout=400`
        const headers = { 'content-type': 'application/json' }
        const problem = (await (await fetch(url, { method: 'PUT', headers, body: '{"value":1}' })).json()) as {
          request_id: string
        }
        const raw = await RawNatsClient.connect(cluster.hosts[0]!.natsPort)
        t.teardown(() => raw.close())
        const options = { 'Carillon-W': '3', 'Carillon-Sloppy': 'false', 'Carillon-Timeout': '400' }
        const refused = await raw.request('carillon.kv.put.default.bell', { payload: '1', headers: options })
        const ids = [/request ([\w-]+)/.exec(put.err)?.[1], problem.request_id, refused.headers.get('carillon-request-id')?.[0]]
        let hosts: SlowShown['hosts'] = []
        for (const id of ids) {
          const shown = await ask<SlowShown>(port, `/api/v1/slow?id=${id}`)
          hosts = shown.hosts
          const [request] = shown.requests
          // Until the others consider the frozen host down, it is asked.
          fits(t, request, { id, operation: 'put', key: 'bell', code: /^(timeout|quorum_unavailable)$/ })
          fits(
            t,
            request?.spans.filter(({ ms, trouble }) => ms === null || trouble !== ''),
            [{ step: 'write', host: 'host-2', role: 'primary' }]
          )
        }
        fits(
          t,
          hosts.filter(({ reached }) => !reached),
          [{ host: 'host-2' }]
        )
        await until('the others consider it down', async () => {
          const { hosts } = await ask<Shown>(port, '/api/v1/cluster')
          return hosts.some(({ name, state }) => name === 'host-2' && state === 'down')
        })
        const shown = JSON.parse((await run('status', '--json')).out) as Shown
        fits(t, shown, { healthy: false, reasons: [{ code: 'host_away', host: 'host-2' }] })
        t.ok(shown.silent?.some(({ server }) => server === second))
        t.notMatch((await run('status')).out, /healthy/, 'the text says the same')

        const log = await ask<LogShown>(port, '/api/v1/log?part=membership&text=down')
        fits(t, log.hosts, [{ reached: true }, { host: 'host-2', reached: false }, { reached: true }])
        fits(t, log.lines[0], { level: 'warn', text: 'a host is down', fields: { member: 'host-2', thread: 'system' } })

        fits(t, await run('wait', '--within', '1'), { status: 1, out: '', err: /not yet safe to stop a host/ })
        const doctor = await run('doctor', '--json')
        t.equal(doctor.status, 1)
        const { findings } = JSON.parse(doctor.out) as { readonly findings: readonly { code: string; hosts: string[] }[] }
        fits(
          t,
          findings.filter(({ code }) => code === 'host_away'),
          [{ hosts: ['host-2'], detail: /down: it accepts connections but does not answer$/ }]
        )
        t.equal(
          findings.some(({ code, hosts }) => code === 'nats_server_outdated' && hosts.includes('host-1')),
          isStoppable(await natsBinary())
        )

        const alone = new CarillonProcess(t, ['status', '--servers', second])
        t.equal((await alone.ended).status, 1)
        t.match(alone.err, /list more hosts of the cluster, as in --servers nats:/)
      } finally {
        signal('SIGCONT')
      }
    }
  )
}
