import t from 'tap'
import { eventContract, kvDoorContract } from '../kv-door-contract.ts'
import { natsRig } from './nats-rig.ts'

t.test('NATS door: a client with a plain socket → the contract of docs/nats.md holds', async t => {
  const { client } = await natsRig(t)
  await kvDoorContract(t, client, 'contract')
  await eventContract(t, client, 'contract')
  t.same(client.errors, [])
})
