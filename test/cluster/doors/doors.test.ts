// test: gate, seconds 300
import t from 'tap'
import { eventContract, kvDoorContract } from '../../api/kv-door-contract.ts'
import { mapContract } from '../../api/client/map-contract.ts'
import { RawNatsClient } from '../../api/nats/raw-nats-client.ts'
import { badInput } from './door-bad-input.ts'
import { bucketProperties } from './door-buckets.ts'
import { changes } from './door-changes.ts'
import { clearing } from './door-clear.ts'
import { compressedBucket } from './door-compression.ts'
import { conditions } from './door-conditions.ts'
import { consistentBucket } from './door-consistent.ts'
import { events } from './door-events.ts'
import { adapters, examples } from '../examples/examples.ts'
import { httpContract } from './door-http-contract.ts'
import { doorRig } from './door-rig.ts'
import { locks } from './door-locks.ts'
import { manyKeys } from './door-many-keys.ts'
import { mergeableTypes } from './door-types.ts'
import { setAndTouch } from './door-set.ts'
import { shapes } from './door-shapes.ts'
import { traces } from './door-traces.ts'
import { valueKinds } from './door-value-kinds.ts'
import { packages } from '../examples/packages.ts'

t.test('three hosts → every door keeps its contract at every host', async t => {
  const rig = await doorRig(t)
  await httpContract(t, rig)
  await valueKinds(t, rig)
  await t.test('NATS door: a raw client at the nats-server → the contract holds', async t => {
    await kvDoorContract(t, rig.raw[1]!, 'contract')
    await eventContract(t, rig.raw[1]!, 'contract')
    t.same(rig.raw[1]!.errors, [])
  })
  await t.test('NATS door: a raw client at the port of a data thread → the contract holds', async t => {
    const reply = await rig.raw[1]!.request('carillon.c.host-2.data-0-link.~')
    const { url } = JSON.parse(reply.payload.toString())
    const client = await RawNatsClient.connect(Number(new URL(url).port))
    t.teardown(() => client.close())
    await kvDoorContract(t, client, 'direct')
    t.same(client.errors, [])
  })
  await shapes(t, rig)
  await events(t, rig)
  await changes(t, rig)
  await bucketProperties(t, rig)
  await compressedBucket(t, rig)
  await mergeableTypes(t, rig)
  await manyKeys(t, rig)
  await consistentBucket(t, rig)
  await clearing(t, rig)
  await locks(t, rig)
  await conditions(t, rig)
  await setAndTouch(t, rig)
  await badInput(t, rig)
  await traces(t, rig)
  await packages(t, rig.cluster)
  await adapters(t, rig.cluster)
  await examples(t, rig.cluster)
  await mapContract(t, rig.stores[0]!, 1, bucket =>
    Promise.all([0, 1, 2].map(async host => (await rig.http(host, 'GET', `/api/v1/buckets/${bucket}`)).json))
  )
})
