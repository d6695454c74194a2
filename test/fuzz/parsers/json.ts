import assert from 'node:assert/strict'
import { brotliCompressSync, deflateSync, gzipSync } from 'node:zlib'
import { batchOperationOf, operationTextsOf } from '../../../api/batch/batch-operation.ts'
import { valueOf } from '../../../api/given-value.ts'
import { digestsIn, isEtagList, namesEtag } from '../../../api/http/etags.ts'
import { decoded } from '../../../api/http/content-coding.ts'
import { changedNumberIn, parseWithBigints, roundedNumbersOf, stringifyWithBigints } from '../../../api/json-numbers.ts'
import { elementsOf, jsonTextOf, membersOf } from '../../../model/json-text.ts'
import { valueMembers } from '../../../api/json-value.ts'
import { isFault } from '../../../model/fault.ts'
import { limits } from '../../../model/limits.ts'
import type { Draw } from '../draw.ts'
import { fuzzed, type FuzzedParser } from '../fuzzed-parser.ts'
import { hostileJson, jsonLike } from '../hostile-json.ts'

const codings = ['gzip', 'deflate', 'br'] as const
const packs = [gzipSync, deflateSync, brotliCompressSync]
const terms = { bucket: 'users', encoding: 'utf8', pairBytesMax: limits.pairBytesDefault, ttlSeconds: 0 } as const

/** JSON and headers, as clients of every door send them. */
export const jsonParsers: readonly FuzzedParser[] = [
  fuzzed<string>({
    name: 'JSON body',
    covers: ['model/json-text.ts', 'api/given-value.ts', 'api/json-value.ts', 'ops/admin-routes.ts'],
    make: draw =>
      draw.chance(0.5) ? hostileJson(draw) : jsonLike(draw, { value: 'AAEC', encoding: 'base64', content_type: 'image/png' }),
    call(given) {
      const text = jsonTextOf(Buffer.from(given))
      if (isFault(text)) return text
      assert.ok(valueMembers(Buffer.from(text), 'application/json').startsWith('"value":'))
      elementsOf(text, 'the body', 10)
      const members = membersOf(text, 'the body')
      return isFault(members) ? members : valueOf(members)
    }
  }),
  fuzzed<string>({
    name: 'batch',
    covers: ['api/batch/batch-operation.ts', 'api/nats/batch-requests.ts'],
    make: batch,
    call(given) {
      const text = jsonTextOf(Buffer.from(given))
      const members = isFault(text) ? text : membersOf(text, 'the body')
      const texts = isFault(members) ? members : operationTextsOf(members)
      return isFault(texts) ? texts : texts.map(each => batchOperationOf(each, terms)).find(each => !isFault(each))
    }
  }),
  fuzzed<string>({
    name: 'JSON numbers',
    covers: ['api/json-numbers.ts'],
    make: draw => hostileJson(draw, 4),
    call(text) {
      const rounded = isFault(jsonTextOf(Buffer.from(text))) ? undefined : roundedNumbersOf(text, false)
      if (rounded === undefined) return undefined
      const written = stringifyWithBigints(parseWithBigints(text)) ?? 'null'
      changedNumberIn(written, rounded)
      return written
    }
  }),
  fuzzed<string>({
    name: 'ETags',
    covers: ['api/http/etags.ts'],
    make: draw =>
      draw.list(4, () => draw.pick(['"abc012"', 'W/"1"', '*', '"a,b"', draw.text()])).join(draw.pick([',', ', ', ''])),
    call(text) {
      namesEtag(text, '"abc012"', 'weak')
      digestsIn(text, 'strong')
      return isEtagList(text) ? text : undefined
    }
  }),
  fuzzed<Buffer>({
    name: 'compressed body',
    share: 0.03,
    covers: ['api/http/content-coding.ts'],
    make(draw) {
      const coding = draw.below(codings.length)
      return Buffer.concat([Buffer.from([coding]), packs[coding]!(Buffer.from(draw.text().repeat(1 + draw.size(20_000))))])
    },
    async call(bytes) {
      const plain = await decoded(bytes.subarray(1), [codings[(bytes[0] ?? 0) % codings.length]!], limits.pairBytesDefault)
      if (plain instanceof Uint8Array) assert.ok(plain.length <= limits.pairBytesDefault)
      return plain
    }
  })
]

function batch(draw: Draw): string {
  const operations = draw.list(4, () =>
    draw.pick<object>([
      { op: 'get', key: draw.token(9) },
      { op: 'put', key: draw.text(), value: { a: 1 }, if_match: '"abc"' },
      { op: 'create', key: 'k', value: 'AAEC', encoding: 'base64', content_type: 'image/png' },
      { op: 'update', key: 'k', increment: draw.whole(), id: 'a:1' },
      { op: 'delete', key: 'k', context: 'AQAA' }
    ])
  )
  return jsonLike(draw, draw.chance(0.1) ? { keys: ['a', 'b'] } : { operations }, 0.02)
}
