// test: seconds 400
import t from 'tap'
import { startPatientCluster } from '../cluster/cluster-rig.ts'
import { browserPath, logIn, openBrowser, token, visit } from './browser-rig.ts'

const path = browserPath()

t.test(
  'a short visit: a user logs in → the console shows the host, and a bucket with its key',
  { skip: path === undefined && 'no chromium is installed' },
  async t => {
    const cluster = await startPatientCluster(t, { hosts: 1, token })
    const open = await openBrowser(t, path!)
    const url = `http://127.0.0.1:${cluster.hosts[0]!.httpPort}`
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
    t.equal((await fetch(`${url}/api/v1/buckets/prices/keys/tea`, { method: 'PUT', headers, body: '7' })).ok, true)

    const page = await logIn(await open(`${url}/console`), token)
    await page.getByRole('row', { name: /host-1.* up/ }).waitFor()
    await visit(page, 'Data')
    await page.getByRole('link', { name: 'prices', exact: true }).click()
    await page.getByText('tea', { exact: true }).waitFor()
  }
)
