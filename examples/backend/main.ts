#!/usr/bin/env node
/**
 * One instance of the service that README.md describes:
 *
 *     node build/examples/backend/main.js [CARILLON_SERVERS] [JETSTREAM_SERVERS]
 *
 * An error that it cannot retry ends the process. Nothing is lost by that, so let a service manager restart it.
 */
import { jetstream } from '@nats-io/jetstream'
import { connect as connectNats } from 'nats'
import { connect } from '../../index.ts'
import { Ledger } from './ledger.ts'
import { bookPayments, publishTotals, setUpStreams } from './service.ts'

const [storeServers = 'nats://127.0.0.1:7421', streamServers = 'nats://127.0.0.1:4222'] = process.argv.slice(2)
const store = await connect({ servers: storeServers.split(','), token: process.env['CARILLON_TOKEN'] })
const nats = await connectNats({ servers: streamServers.split(','), maxReconnectAttempts: -1 })
const streams = jetstream(nats)
const ledger = await Ledger.open(store)
const payments = await setUpStreams(streams)
// After a gap all accounts come again, which is all that this group needs.
const changes = ledger.accounts.changes({ group: 'totals', onGap: () => {} })
// A new group begins now, so it has to exist before the first payment is booked.
await changes.ready()
const stopped = new Promise<void>(resolve => process.once('SIGINT', resolve).once('SIGTERM', resolve))

console.log('taking payments; press Ctrl-C to stop')
await Promise.all([bookPayments(payments, ledger, stopped), publishTotals(changes, streams, stopped)])
await Promise.all([nats.drain(), store.close()])
