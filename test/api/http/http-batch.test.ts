import t from 'tap'
import { type BatchOperation, batchOperationOf, operationTextsOf } from '../../../api/batch/batch-operation.ts'
import { addFault, addReply, BatchResults } from '../../../api/batch/batch-results.ts'
import { membersOf } from '../../../model/json-text.ts'
import { fault } from '../../../model/fault.ts'
import { mutationType } from '../../../model/mergeable/mutation.ts'
import { emptyContext } from '../../../model/causal-context.ts'
import { fits } from '../../patterns.ts'
import { httpRig, problemOf } from './http-rig.ts'

const path = '/api/v1/buckets/b/batch'
const terms = { bucket: 'b', encoding: 'utf8', pairBytesMax: 10_240, ttlSeconds: 0 } as const

t.test('batch: keys instead of operations → one read each, in order', async t => {
  const { ask } = await httpRig(t)
  await ask('POST', path, { operations: [{ op: 'put', key: 'a', value: 1 }] })
  const { results } = (await ask('POST', path, { keys: ['a', 'nothing', 'a'] })).json()
  fits(t, results, [
    { status: 200, op: 'get', key: 'a', value: 1 },
    { status: 404, op: 'get', key: 'nothing' },
    { status: 200, value: 1 }
  ])
  fits(t, problemOf(await ask('POST', path, { keys: ['a'], operations: [] })), { status: 400, detail: /both/ })
  fits(t, (await ask('POST', path, { keys: [7] })).json().results, [{ status: 400, detail: /"key"/ }])
  t.equal((await ask('POST', path, { keys: Array.from({ length: 1001 }, () => 'k') })).statusCode, 413)
})

t.test('batch: if_match of each operation → 412 with the present ETag, and only that one fails', async t => {
  const { ask } = await httpRig(t)
  await ask('PUT', '/api/v1/buckets/b/keys/a', '1')
  const etag = String((await ask('GET', '/api/v1/buckets/b/keys/a')).headers['etag'])
  const operations = [
    { op: 'put', key: 'a', value: 2, if_match: '"1"' },
    { op: 'delete', key: 'b', if_match: '*' },
    { op: 'put', key: 'a', value: 3, if_match: 'no etag' },
    { op: 'put', key: 'c', value: 3 }
  ]
  const { results } = (await ask('POST', path, { operations })).json()
  fits(t, results, [{ status: 412, etag }, { status: 412 }, { status: 400, detail: /if_match/ }, { status: 201 }])
  const again = (await ask('POST', path, { operations: [{ op: 'put', key: 'a', value: 2, if_match: etag }] })).json()
  fits(t, again.results, [{ status: 201 }])
})

t.test('batch: an update → the change as it was written, without the other members', async t => {
  const { action } = batchOperationOf(
    '{"op":"update","key":"k","increment":9007199254740993,"id":"c:1"}',
    terms
  ) as BatchOperation
  fits(t, action, { kind: 'put', contentType: mutationType })
  const value = action.kind === 'put' ? action.value : ''
  t.equal(Buffer.from(value).toString(), '{"increment":9007199254740993,"id":"c:1"}')
  fits(t, batchOperationOf('{"op":"update","key":"k","value":1}', terms), { code: 'bad_request', detail: /"value"/ })
  fits(t, operationTextsOf(membersOf('{}', 'the body') as never), { code: 'bad_request' })
})

t.test('batch: results that exceed the limit → reads without their value, writes without their context', async t => {
  const get = batchOperationOf('{"op":"get","key":"k"}', terms) as BatchOperation
  const put = batchOperationOf(`{"op":"put","key":"${'k'.repeat(400)}","value":"${'v'.repeat(400)}"}`, terms) as BatchOperation
  const about = { strength: 'strong', answered: 2, epoch: '', receipt: undefined } as const
  const results = new BatchResults(3, 1_100)
  addReply(results, 2, put, { kind: 'written', context: emptyContext, ...about }, 0)
  addReply(results, 0, get, { kind: 'got', siblings: new Uint8Array(0), ...about }, 0)
  t.notOk(results.isComplete)
  addFault(results, 1, fault('timeout', 'x'.repeat(1_000), { outcome: 'indeterminate' }))
  t.ok(results.isComplete)
  t.ok(results.toString().length <= 1_100)
  t.strictSame(JSON.parse(results.toString()).results, [
    { status: 404, op: 'get', message: 'not found', key: 'k', value: null },
    { status: 504, code: 'timeout', outcome: 'indeterminate' },
    { status: 201, op: 'put' }
  ])
})

t.test('batch: any condition in a header → 400, and nothing is written', async t => {
  const { ask } = await httpRig(t)
  const body = { operations: [{ op: 'put', key: 'k', value: 1 }] }
  for (const name of ['if-match', 'if-none-match'])
    for (const value of ['*', '"abc"'])
      t.equal((await ask('POST', '/api/v1/buckets/b/batch', body, { [name]: value })).statusCode, 400, `${name}: ${value}`)
  t.equal((await ask('GET', '/api/v1/store/k?bucket=b')).statusCode, 404)
})
