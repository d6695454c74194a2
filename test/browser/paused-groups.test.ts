// test: slow, alone, seconds 240
import t from 'tap'
import { connectCluster } from '../../cli/connection/nats-cluster.ts'
import { connect } from '../../index.ts'
import { run, TestTerminal } from '../cli/test-terminal.ts'
import { startCluster } from '../cluster/cluster-rig.ts'
import { browserPath, logIn, openBrowser, token, visit } from './browser-rig.ts'

const path = browserPath()
const skip = path === undefined && 'no chromium is installed'

t.test('2 of 5 hosts store the positions of groups, and freeze → console and commands name them', { skip }, async t => {
  const cluster = await startCluster(t, { hosts: 5, token })
  const store = await connect({ servers: cluster.servers, token, timeoutMs: 30_000 })
  const feed = store.bucket('orders').changes({ group: 'billing' })
  await feed.ready()
  await feed.return()
  const owners = (await store.admin('ring')).owners[0]!
  const reader = (await store.admin('user-add', { user: 'shop', role: 'reader', grants: ['prices'] })).token!
  await store.close()
  const [a, b] = owners.toSorted() as [string, string]
  const at = cluster.hosts.findIndex(({ name }) => !owners.includes(name))
  const { name, httpPort } = cluster.hosts[at]!
  const page = await logIn(await (await openBrowser(t, path!))(`http://127.0.0.1:${httpPort}/console`), reader)
  const signal = (signal: NodeJS.Signals): void => [a, b].forEach(host => cluster.processOf(host)!.kill(signal))
  const cause = `groups are paused: ${name} cannot reach ${a} and ${b}, 2 of the 3 hosts that store their positions`
  const remedy = `tart ${a} or ${b}, or repair the network`

  signal('SIGSTOP')
  try {
    await page.getByRole('heading', { name: /Consumer groups are paused\.$/ }).waitFor()
    await page.getByRole('heading', { name: /are down$/ }).waitFor()
    await page.getByText(/^\d+ effects: /).click()
    await page.getByRole('listitem').getByText(cause).waitFor()
    await visit(page, 'Groups and locks')
    await page.getByRole('heading', { name: cause }).waitFor()
    await page.getByRole('region', { name: 'Needs attention' }).getByText(remedy).waitFor()
    await page.getByRole('alert').getByText(cause).waitFor()

    for (const command of ['status', 'doctor', 'groups']) {
      const connection = await connectCluster({
        servers: [cluster.servers[at]!],
        token: reader,
        cluster: 'carillon',
        connectTimeoutMs: 20_000
      })
      const terminal = new TestTerminal(connection)
      t.not(await run(terminal, command), 0)
      const text = (terminal.out + terminal.err).replace(/\s+/g, ' ')
      t.ok(text.includes(cause), `${command} names the hosts`)
      t.ok(text.includes(command === 'doctor' ? 'start it again' : remedy), `${command} says what to do`)
    }
  } finally {
    signal('SIGCONT')
  }
  await page.getByRole('heading', { name: cause }).waitFor({ state: 'detached' })
})
