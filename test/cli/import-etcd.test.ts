// test: gate
import t from 'tap'
import fc from '../properties.ts'
import { fits } from '../patterns.ts'
import { allValuesOf, expiresMsOf, stopHosts, TestCluster, valuesOf } from './test-cluster.ts'
import { chunksOf, run, TestTerminal } from './test-terminal.ts'

t.afterEach(stopHosts)

const base64 = (text: string) => Buffer.from(text).toString('base64')
const header = '"header":{"cluster_id":14841639068965178418,"member_id":10276657743932975437,"revision":7,"raft_term":2}'
const pair = (key: string, value: string, lease?: string) =>
  `{"key":"${base64(key)}","create_revision":2,"mod_revision":7,"version":6${value === '' ? '' : `,"value":"${base64(value)}"`}${lease === undefined ? '' : `,"lease":${lease}`}}`
const reply = (...pairs: string[]) => `{${header},"kvs":[${pairs.join(',')}],"count":${pairs.length}}\n`
/** More digits than a double has. */
const lease = '7587862094440129291'
const leaseReply = (id: string, ttl: number) =>
  `{"cluster_id":14841639068965178418,"member_id":10276657743932975437,"revision":7,"raft_term":2,"id":${id},"ttl":${ttl},"granted-ttl":100,"keys":null}\n`

async function imported(text: string | Iterable<Uint8Array>, ...flags: string[]) {
  const cluster = new TestCluster()
  const terminal = new TestTerminal(cluster, chunksOf(...(typeof text === 'string' ? [text] : text)))
  const status = await run(terminal, 'import', '-', ...flags)
  return { cluster, status, out: terminal.out, err: terminal.err }
}

const whole =
  leaseReply(lease, 97) +
  reply(pair('/a', '{"b":[1,"]}"]}'), pair('/empty', ''), pair('/é', 'text'), pair('/leased', '1', lease)) +
  reply()

t.test(
  'import from etcd: the output of etcdctl, in chunks of any size, also indented → all keys, leased ones expire',
  async t => {
    const indented = whole.replaceAll(/(?<=[{,[])(?=["{])/g, '\n  ').replaceAll('":', '": ')
    for (const text of [whole, indented]) {
      const bytes = Buffer.from(text)
      for (const size of [bytes.length, 1, 13]) {
        const chunks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
          bytes.subarray(at * size, (at + 1) * size)
        )
        const { cluster, status, out, err } = await imported(chunks, '--from', 'etcd')
        t.strictSame([status, out, err], [0, '4 stored, 0 refused\n', ''])
        t.strictSame(await allValuesOf(cluster, ['/a', '/empty', '/é', '/leased']), ['{"b":[1,"]}"]}', '', 'text', '1'])
        t.ok((await expiresMsOf(cluster, '/leased')) > 0)
      }
    }
    t.equal((await imported(whole)).out, '4 stored, 0 refused\n', 'the format is recognised')
  }
)

t.test(
  'import from etcd: a lease that the file lacks → the key is refused with the command to run; --lease-ttl takes it',
  async t => {
    const text = reply(pair('a', '1', lease), pair('b', '2'))
    const { status, out, err } = await imported(text)
    t.strictSame([status, out], [1, '1 stored, 1 refused\n'])
    t.match(err, /refused: key a: the key expires with the lease 694d[0-9a-f]{12}, .*etcdctl lease timetolive 694d/)
    const taken = await imported(text, '--lease-ttl', '0')
    t.strictSame([taken.status, taken.out], [0, '2 stored, 0 refused\n'])
    const expired = await imported(leaseReply(lease, -1) + text)
    fits(t, expired, { status: 0, out: '1 stored, 0 refused\n', err: /1 key had expired/ })
  }
)

t.test('import from etcd: sorted by “jq -S”, leases with a decimal point or as text → the same', async t => {
  const sorted = `{"count":2,${header},"kvs":[${pair('a', '1', `${lease}.0`)},${pair('b', '2', `"${lease}"`)}]}`
  const { cluster, status, out, err } = await imported(leaseReply(lease, 97) + sorted)
  t.strictSame([status, out], [0, '2 stored, 0 refused\n'], err)
  for (const key of ['a', 'b']) t.ok((await expiresMsOf(cluster, key)) > 0)
  fits(t, await imported(reply(pair('a', '1', 'true'))), { status: 1, err: /expires with the lease true/ })
  t.equal((await imported(sorted, '--lease-ttl', '9')).out, '2 stored, 0 refused\n')
})

t.test('import from etcd: other output, a snapshot, a part of the keys → says what to do, exit 1', async t => {
  const snapshot = Buffer.alloc(4_096)
  snapshot.writeUInt32LE(0xed0cdaed, 16)
  const cases: readonly (readonly [string | Uint8Array[], RegExp])[] = [
    [whole.slice(0, -200), /ends in the middle of an etcd response/],
    [`${whole}key\nvalue\n`, /it is not JSON from etcd: export with “etcdctl get/],
    [[snapshot], /it is an etcd snapshot: restore it/],
    [`{${header},"kvs":[${pair('a', '1')}],"more":true,"count":3}`, /does not contain all keys/]
  ]
  for (const [text, expected] of cases) {
    const { status, err } = await imported(text)
    t.equal(status, 1)
    fits(t, err, expected)
  }
})

t.test('import from etcd: any bytes changed → ends by itself, with an error or with all keys', async () => {
  const cluster = new TestCluster()
  const bytes = Buffer.from(whole)
  await fc.assert(
    fc.asyncProperty(fc.array(fc.tuple(fc.nat(bytes.length - 1), fc.nat(255)), { minLength: 1, maxLength: 4 }), async changes => {
      const copy = Buffer.from(bytes)
      for (const [at, byte] of changes) copy[at] = byte
      const terminal = new TestTerminal(cluster, chunksOf(copy))
      const status = await run(terminal, 'import', '-', '--from', 'etcd')
      return (status === 0 || status === 1) && !/\n {4}at /.test(terminal.err)
    }),
    { numRuns: 300 }
  )
})

t.test('import from etcd: members in any order, in chunks of any size → recognised without --from', async () => {
  const cluster = new TestCluster()
  const inAnyOrder = (...members: string[]) =>
    fc.shuffledSubarray(members, { minLength: members.length }).map(each => `{${each.join(',')}}`)
  const leases = inAnyOrder(...leaseReply(lease, 97).trim().slice(1, -1).split(','))
  const replies = fc
    .tuple(inAnyOrder('"cluster_id":1', '"revision":7'), inAnyOrder(...pair('a', '1').slice(1, -1).split(',')))
    .chain(([head, kv]) => inAnyOrder(`"header":${head}`, `"kvs":[${kv}]`, '"count":"1"', '"more":false'))
  await fc.assert(
    fc.asyncProperty(fc.option(leases, { freq: 2 }), replies, fc.integer({ min: 1, max: 200 }), async (first, second, size) => {
      const chunks = `${first ?? ''}${second}`.match(new RegExp(`.{1,${size}}`, 'g'))!
      await (await cluster.store()).bucket('default').delete('a')
      const terminal = new TestTerminal(cluster, chunksOf(...chunks))
      const status = await run(terminal, 'import', '-')
      return status === 0 && terminal.err === '' && (await valuesOf(cluster, 'a')).join() === '1'
    })
  )
})

t.test('import: a long list of etcd before its header → etcd; a pair with members that etcd has, too → NDJSON', async t => {
  const pairs = Array.from({ length: 500 }, (_, at) => pair(`k${at}`, '1'))
  t.equal((await imported(`{"kvs":[${pairs.join(',')}],${header}}`)).out, '500 stored, 0 refused\n')
  for (const member of [header, '"kvs":[]', '"cluster_id":"}"'])
    t.strictSame(await valuesOf((await imported(`{${member},"key":"a","value":1}`)).cluster, 'a'), ['1'], member)
})
