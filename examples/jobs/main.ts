#!/usr/bin/env node
/**
 * An order service that misses no mail, and cancels an order unless it is paid within 15 minutes:
 *
 *     node build/examples/jobs/main.js                          # on a folder
 *     node build/examples/jobs/main.js nats://127.0.0.1:7421    # or on a cluster; give further instances their own PORT
 *     curl -X PUT 'localhost:8080/orders/o-1?email=alice@example.com'
 *     curl -X PUT localhost:8080/orders/o-1/payment
 *     curl localhost:8080/orders/o-1
 *
 * It prints each mail, or posts it to MAIL_URL if that is set.
 */
import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { connect, openStore } from '../../index.ts'
import { type SendMail, Shop } from './shop.ts'

const servers = process.argv[2]?.split(',')
const { PORT = '8080', MAIL_URL, CARILLON_TOKEN: token } = process.env
const store = await (servers === undefined ? openStore({ data: './data/shop' }) : connect({ servers, token }))
const shop = new Shop(store)

const send: SendMail = async ({ data, id, signal }) => {
  if (MAIL_URL === undefined) return console.log(`to ${data.to}: ${data.text}`)
  const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': id }
  const response = await fetch(MAIL_URL, { method: 'POST', headers, body: JSON.stringify(data), signal })
  const text = await response.text()
  if (!response.ok) throw new Error(`the mail service answered ${response.status}: ${text}`)
}

async function answer({ method, url = '' }: IncomingMessage): Promise<readonly [status: number, body: object]> {
  const [, id, payment, query] = /^\/orders\/([\w-]{1,64})(\/payment)?(\?.*)?$/.exec(url) ?? []
  if (id === undefined || (method !== 'GET' && method !== 'PUT')) return [404, { error: 'no such route' }]
  if (method === 'PUT') {
    const email = new URLSearchParams(query).get('email') ?? ''
    if (payment !== undefined) await shop.pay(id)
    else if (email.includes('@') && email.length < 255) await shop.place(id, email)
    else return [400, { error: 'email must be an address' }]
  }
  const order = (await shop.orders.get(id))?.value
  if (order === undefined) return [404, { error: 'no such order' }]
  return [method === 'PUT' && order.status === 'cancelled' ? 409 : 200, order]
}

const server = createServer((request, response) => {
  const reply = (status: number, body: object) =>
    response.writeHead(status, { 'Content-Type': 'application/json' }).end(`${JSON.stringify(body)}\n`)
  answer(request).then(
    ([status, body]) => reply(status, body),
    // The write may have been stored all the same, so the caller repeats its request.
    (error: unknown) => reply(503, { error: String(error) })
  )
})
await once(server.listen(Number(PORT), '127.0.0.1'), 'listening')
const stop = new AbortController()
for (const name of ['SIGINT', 'SIGTERM']) process.once(name, () => server.close(() => stop.abort()))
console.log(`taking orders at http://127.0.0.1:${(server.address() as AddressInfo).port}`)

await shop.work(send, { signal: stop.signal, onError: (error, job) => console.error(job?.name ?? 'store', String(error)) })
await store.close()
