import { fileURLToPath } from 'node:url'
import { isDeepStrictEqual } from 'node:util'
import { jetstream } from '@nats-io/jetstream'
import { connect } from 'nats'
import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { DevCluster } from '../../../deploy/dev.ts'
import { Ledger, type Payment } from '../../../examples/backend/ledger.ts'
import { connect as connectStore } from '../../../index.ts'
import { loggedMax } from '../../../model/mergeable/mutation-log.ts'
import { fits } from '../../patterns.ts'
import { started, startJetStream } from '../embedded/started-program.ts'

interface Total {
  readonly totalCents: number
  readonly payments: number
}

const main = fileURLToPath(new URL('../../../examples/backend/main.js', import.meta.url))
const waitMs = 90_000

export async function paymentsBackend(t: Test, cluster: DevCluster): Promise<void> {
  await t.test('examples/backend: instances and a host are killed, and old events come again → exact totals', async t => {
    const servers = await startJetStream(t)
    const instance = () => started(t, process.execPath, [main, cluster.servers.join(), servers], /taking payments/)
    const [first, second] = await Promise.all([instance(), instance()])
    const [nats, store] = await Promise.all([connect({ servers }), connectStore({ servers: cluster.servers, timeoutMs: 30_000 })])
    t.teardown(() => Promise.all([nats.close(), store.close()]))
    const streams = jetstream(nats)
    const consumer = await streams.consumers.get('PAYMENTS', 'ledger')
    const ledger = await Ledger.open(store)

    const published: Record<string, Total> = {}
    nats.subscribe('totals.*', {
      callback(_, message) {
        const { customer, ...total } = message.json<Total & Pick<Payment, 'customer'>>()
        if (total.payments >= (published[customer]?.payments ?? 0)) published[customer] = total
      }
    })
    const expected: Record<string, Total> = {}
    const sent: Payment[] = []
    const newPayment = (customer: string): Payment => {
      const payment = { id: `p-${sent.length}`, customer, cents: 7 * sent.length - 100 }
      const { totalCents = 0, payments = 0 } = expected[customer] ?? {}
      expected[customer] = { totalCents: totalCents + payment.cents, payments: payments + 1 }
      sent.push(payment)
      return payment
    }
    const send = (events: readonly unknown[]) =>
      Promise.all(events.map(each => streams.publish('payments', JSON.stringify(each))))
    const untilLeft = (most: number) =>
      until(
        `at most ${most} events are left`,
        () => consumer.info().then(info => info.num_pending + info.num_ack_pending <= most),
        waitMs
      )

    await send([
      newPayment('alice'),
      null,
      { id: 'a/b', customer: 'alice', cents: 1 },
      { id: 'x', customer: 'alice', cents: '1' }
    ])
    await until('a total is published', () => 'alice' in published, waitMs)
    // Alice gets more payments than a counter remembers. Some of the others' come twice at once.
    const events = Array.from({ length: loggedMax + 20 }, (_, at) => [
      newPayment('alice'),
      ...(at % 8 === 0 ? Array(2).fill(newPayment(`customer-${at % 5}`)) : [])
    ]).flat()
    await send(events)
    await untilLeft(events.length - 30)
    await first.end('SIGKILL')
    await untilLeft(events.length - 80)
    const { owners } = await store.admin('place', { bucket: 'accounts', key: 'alice' })
    cluster.processOf(owners[0]!)!.kill('SIGKILL')
    await untilLeft(events.length - 160)
    await second.end('SIGKILL')

    // No instance runs, and this account never changes again.
    await ledger.book(newPayment('dora'))
    const third = await instance()
    await untilLeft(0)
    await send([...sent.slice(0, 10), ...sent.slice(-3)])
    await untilLeft(0)
    for (const [customer, total] of Object.entries(expected))
      fits(t, (await ledger.accounts.get(customer))?.value, total, customer)
    await until('all totals are published', () => isDeepStrictEqual(published, expected), waitMs)
    t.same(await third.end('SIGTERM'), [0, null])
  })
}
