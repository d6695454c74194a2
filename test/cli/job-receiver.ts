import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import type { Test } from 'tap'
import type { Job } from '../../api/jobs/job-options.ts'

/** An HTTP service on loopback that records the jobs which a forwarder sends. */
export async function jobReceiver(t: Test, answer: (job: Job, response: ServerResponse) => unknown) {
  const received: { readonly job: Job; readonly request: IncomingMessage }[] = []
  const server = createServer((request, response) => {
    const take = (job: unknown): void => {
      received.push({ job: job as Job, request })
      answer(job as Job, response)
    }
    json(request).then(take, () => response.destroy())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close().closeAllConnections())
  return { received, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
}
