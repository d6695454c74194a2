import { AckPolicy, type Consumer, type JetStreamClient, type JsMsg } from '@nats-io/jetstream'
import { nanos } from 'nats'
import { type ChangeFeed, StoreError } from '../../index.ts'
import type { Account, Ledger, Payment } from './ledger.ts'

/** JetStream delivers a payment again if it is not acknowledged within this time. */
const ackWaitMs = 5_000
const retryMs = 1_000
/** Payments that an instance fetches ahead. It should be able to book them within `ackWaitMs`. */
const fetchedMax = 16
/** Ids and customers become parts of keys and subjects. */
const namePattern = /^[\w-]{1,64}$/

/** Creates the streams unless they exist. @returns the consumer of payments, which all instances share */
export async function setUpStreams(streams: JetStreamClient): Promise<Consumer> {
  const admin = await streams.jetstreamManager()
  // If another instance creates the stream at the same moment, the server may report an overlap. A second attempt finds it.
  for (const stream of [
    { name: 'PAYMENTS', subjects: ['payments'] },
    { name: 'TOTALS', subjects: ['totals.*'] }
  ])
    await admin.streams.add(stream).catch(() => admin.streams.add(stream))
  await admin.consumers.add('PAYMENTS', { durable_name: 'ledger', ack_policy: AckPolicy.Explicit, ack_wait: nanos(ackWaitMs) })
  return streams.consumers.get('PAYMENTS', 'ledger')
}

/** JetStream in: a payment is acknowledged only after it is stored. */
export async function bookPayments(consumer: Consumer, ledger: Ledger, stopped: Promise<void>): Promise<void> {
  const messages = await consumer.consume({ max_messages: fetchedMax })
  void stopped.then(() => messages.close())
  for await (const message of messages) {
    const payment = paymentIn(message)
    if (payment === undefined) {
      console.error(`message ${message.seq} is skipped: expected {"id", "customer", "cents"}`)
      message.term()
      continue
    }
    try {
      await ledger.book(payment)
      message.ack()
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      console.error(`payment ${payment.id} will be retried: ${error.message}`)
      message.nak(retryMs)
    }
  }
}

/** A group out: each change of an account goes to one instance. If that instance fails before it has published, another gets it. */
export async function publishTotals(
  changes: ChangeFeed<Account>,
  streams: JetStreamClient,
  stopped: Promise<void>
): Promise<void> {
  void stopped.then(() => changes.return())
  for await (const { key: customer, value: account } of changes) {
    if (account === undefined) continue
    const { totalCents, payments } = account
    await streams.publish(`totals.${customer}`, JSON.stringify({ customer, totalCents, payments }))
    console.log(`${customer}: ${(totalCents / 100).toFixed(2)}`)
  }
}

function paymentIn(message: JsMsg): Payment | undefined {
  try {
    const { id, customer, cents } = message.json<Payment>()
    const hasNames = [id, customer].every(name => typeof name === 'string' && namePattern.test(name))
    return hasNames && Number.isSafeInteger(cents) ? { id, customer, cents } : undefined
  } catch {
    return undefined
  }
}
