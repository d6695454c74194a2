// test: seconds 120
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { CarillonProcess } from '../carillon-process.ts'
import { hasProc, processesWith } from '../processes.ts'
import { freeBasePort, temporaryDirectory } from '../cluster-rig.ts'
import { askTls, securedFiles } from './secured-rig.ts'

/** An address at which other machines reach this one, if it has any. */
const outside = Object.values(networkInterfaces())
  .flat()
  .find(each => each !== undefined && !each.internal && each.family === 'IPv4')?.address

t.test(
  'a host on all addresses, one of them advertised → commands reach it there with credentials from files; no secret is shown',
  async t => {
    const address = outside ?? '127.0.0.2'
    const secured = await securedFiles(t, [address])
    const { directory, token, clusterSecret, ca } = secured
    const base = await freeBasePort()
    const data = join(temporaryDirectory(t), 'data')
    const file = (name: string): string => join(directory, name)
    const flags = [
      ...[
        '--name',
        'open',
        '--data',
        data,
        '--bind',
        '0.0.0.0',
        '--advertise',
        address,
        '--threads',
        '1',
        '--log-level',
        'debug'
      ],
      ...['--http-port', `${base + 1}`, '--nats-port', `${base + 351}`, '--route-port', `${base + 551}`],
      ...['--monitor-port', `${base + 751}`, '--tls-ca', file('ca.pem')],
      ...['--tls-cert', file(`${address}.pem`), '--tls-key', file(`${address}-key.pem`)]
    ]
    const environment = { CARILLON_TOKEN_FILE: file('token') }
    const refused = new CarillonProcess(t, ['host', ...flags], environment)
    t.equal((await refused.ended).status, 1)
    t.match(refused.err, /lacks a cluster secret \(`carillon token > FILE`, then set clusterSecretFile\)/)

    // One secret is given as a flag, to check that it is hidden there, too.
    const host = new CarillonProcess(t, ['host', ...flags, '--cluster-secret', clusterSecret], environment)
    await host.says(/the host runs/)
    const http = `https://${address}:${base + 1}`
    await until('it is ready', async () => (await askTls(`${http}/healthz?ready`, { ca })).status === 200, 40_000)

    const files = { ...environment, CARILLON_TLS_CA: file('ca.pem'), CARILLON_SERVERS: `tls://${address}:${base + 351}` }
    const connectTimeout = ['--connect-timeout', '30000']
    const put = new CarillonProcess(t, ['put', 'k', 'v', '--timeout', '30000', ...connectTimeout], files)
    t.same(await put.ended, { status: 0, signal: null }, put.err)
    const flagged = ['--servers', files.CARILLON_SERVERS, '--tls-ca', file('ca.pem'), '--token-file', file('token')]
    const get = new CarillonProcess(t, ['get', 'k', '--timeout', '30000', ...connectTimeout, ...flagged])
    t.same(await get.ended, { status: 0, signal: null }, get.err)
    t.equal(get.out.trim(), 'v')
    const stranger = new CarillonProcess(t, ['get', 'k', '--servers', files.CARILLON_SERVERS, ...connectTimeout])
    t.equal((await stranger.ended).status, 1)
    t.match(stranger.err, /tls\.ca/)
    const printed = new CarillonProcess(t, ['config', 'print', ...flags, '--cluster-secret', clusterSecret, '--json'], {
      CARILLON_TOKEN: token
    })
    await printed.ended
    t.match(printed.out, /"\*\*\*\*\*\*\*\*"/)
    const checked = new CarillonProcess(t, ['config', 'check', ...flags, '--cluster-secret', clusterSecret], {
      CARILLON_TOKEN_FILE: file('ca.pem')
    })
    t.equal((await checked.ended).status, 1)
    t.match(checked.err, /tokenFile names .*ca\.pem, whose content is not valid/)

    const texts = [host, put, get, stranger, printed, checked, refused].flatMap(each => [each.out, each.err])
    if (hasProc) {
      const processes = processesWith(data)
      t.ok(processes.length >= 2, 'the host and its nats-server')
      texts.push(...processes.map(each => each.command))
      t.match(texts.join('\n'), /--cluster-secret \*{8}/)
    }
    const folder = join(data, 'nats')
    t.equal(statSync(folder).mode & 0o777, 0o700)
    for (const name of readdirSync(folder).filter(each => each.endsWith('.conf')))
      t.equal(statSync(join(folder, name)).mode & 0o777, 0o600)
    t.notMatch(
      readFileSync(join(folder, 'nats-server.conf'), 'utf8'),
      clusterSecret,
      'the secret itself is not in the configuration'
    )
    const output = texts.join('\n')
    t.notOk(output.includes(token), 'the token is in no log, title or command line')
    t.notOk(output.includes(clusterSecret), 'neither is the cluster secret')
    const derived = /password: "([^"]+)", timeout/.exec(readFileSync(join(folder, 'nats-server.conf'), 'utf8'))?.[1] ?? ''
    t.ok(derived.length > 40 && !output.includes(derived), 'neither is the password between servers')
    t.same(await host.signal('SIGTERM'), { status: 0, signal: null })
  }
)
