import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { clusterFileIn } from '../../deploy/disk/cluster-file.ts'
import { sizeFigures } from '../../model/membership/membership.ts'
import { ringOf } from '../../model/ring/ring.ts'
import { teamingOfSeat } from '../../model/ring/seat.ts'
import { temporaryDirectory } from '../cluster/cluster-rig.ts'

/** Six hosts, a to f, that joined one by one. Their data lies at these owners, so no release may compute others. */
const clusters = [
  {
    mark: 'none',
    zones: [1, 2, 3, 1, 2, 3],
    weights: [1, 1, 1, 1, 1, 1],
    seats: [0, 0, 0, 1, 1, 1],
    owners: 'efd cba bac fed def fed cab bac'
  },
  {
    mark: 'within',
    zones: [1, 1, 1, 1, 1, 1],
    weights: [1, 1, 1, 1, 1, 1],
    seats: [0, 1, 2, 65_537, 65_537, 65_537],
    owners: 'efd cba bac fed def fed cab bac'
  },
  {
    mark: 'spread',
    zones: [1, 2, 3, 4, 1, 2],
    weights: [1, 1, 1, 1, 1, 2],
    seats: [0, 0, 0, 131_072, 131_073, 135_169],
    owners: 'afc cbe def daf acf fec fca bde'
  }
]

for (const { mark, zones, weights, seats, owners } of clusters)
  t.test(`cluster.json as 0.6.0 stores it, with seats marked ${mark} → the same owners, and a save keeps version 3`, async t => {
    const rows = seats.map(
      (seat, at) => `{"name":"${'abcdef'[at]}","uid":${at + 1},"incarnation":1,"state":"up","standing":"up","dc":"dc1",
        "zone":"zone${zones[at]}","weight":${weights[at]},"heartbeat":0,"threads":1,"http":"","nats":"","route":"",
        "version":"0.6.0+wire.3-19","pid":1,"seen":"","arrived":"","seat":${seat}}`
    )
    const stored = `{"version":3,"state":{"cluster":{"id":"9e5397f8f0758cd8","partitions":8,"replicas":3,"placement":"teams"},
      "members":[${rows.join()}],"table":{},"runs":[[1,{"number":1,"id":"7ccc3b40950282d8","ticks":0}]]}}`
    const data = temporaryDirectory(t)
    const path = join(data, 'cluster.json')
    writeFileSync(path, stored)

    const state = clusterFileIn(data).load()!
    const ring = ringOf(state.members, state.cluster)
    t.equal(teamingOfSeat(state.members.at(-1)!.seat), mark)
    t.equal(ring.owners.map(names => names.join('')).join(' '), owners)
    clusterFileIn(data).save(state)
    t.strictSame(JSON.parse(readFileSync(path, 'utf8')), JSON.parse(stored))
  })

t.test(
  'cluster.json with a disk’s size, a hold, healToTwo, an outage and a succession → they are read, and a save keeps them',
  async t => {
    const disk = '{"dataBytes":5,"roomBytes":60,"size":{"bytes":100,"freeBytes":70,"keptBytes":10},"hold":{"uid":1,"plan":0}}'
    const stored = `{"version":3,"state":{"cluster":{"id":"9e5397f8f0758cd8","partitions":8,"replicas":3,"placement":"teams"},
    "members":[{"name":"a","uid":1,"incarnation":1,"state":"up","standing":"up","dc":"dc1","zone":"zone1","weight":1,"heartbeat":0,
    "threads":1,"http":"","nats":"","route":"","version":"0.6.0+wire.3-21","pid":1,"seen":"","arrived":"","seat":0,
    "healing":{"afterMs":0,"disk":${disk},"toTwo":true,"writeQuorum":3}}],"table":{},
    "outage":{"uid":2,"incarnation":4,"dataBytes":3},
    "succession":{"name":"b","target":{"uid":2,"incarnation":4},"hasBegun":true,"refusal":"it is running"}}}`
    const data = temporaryDirectory(t)
    writeFileSync(join(data, 'cluster.json'), stored)
    const state = clusterFileIn(data).load()!
    t.strictSame(sizeFigures(state.members[0]!.healing!.disk), [100, 70, 10, 1, 0])
    t.strictSame([state.members[0]!.healing!.toTwo, state.members[0]!.healing!.writeQuorum], [true, 3])
    t.strictSame(state.outage, { uid: 2, incarnation: 4, dataBytes: 3 })
    t.strictSame(state.succession, { name: 'b', target: { uid: 2, incarnation: 4 }, hasBegun: true, refusal: 'it is running' })
    clusterFileIn(data).save(state)
    t.strictSame(JSON.parse(readFileSync(join(data, 'cluster.json'), 'utf8')), JSON.parse(stored))
  }
)
