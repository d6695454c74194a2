import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import { tokenAt } from '../../api/client/connection/certificate-login.ts'
import { issue } from '../deploy/certificate-files.ts'
import { rejectsWith } from '../patterns.ts'

t.test('certificate login: the host closes the connection in the middle of its reply → unavailable, not a hang', async t => {
  const { ca, cert, key } = await issue(t, '127.0.0.1')
  const server = createServer({ cert, key }, ({ socket }) =>
    socket.end('HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{"token":')
  )
  t.teardown(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`
  await rejectsWith(t, tokenAt(url, { ca, cert, key }, 'shop', 60_000), { code: 'unavailable', message: /aborted/ })
})
