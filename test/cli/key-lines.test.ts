import assert from 'node:assert/strict'
import t from 'tap'
import { keyLine } from '../../api/key-text.ts'
import { keyOfLine } from '../../cli/text/pair-text.ts'
import { limits } from '../../model/limits.ts'
import fc from '../properties.ts'
import { putBlind, stopHosts, TestCluster } from './test-cluster.ts'
import { run, TestTerminal } from './test-terminal.ts'

t.afterEach(stopHosts)

t.test('key lines: a key of any bytes → one printable line, which reads back as the same key', async () => {
  const piece = fc.constantFrom('a', ' ', '\n', '\r', '\t', '\0', '\u0085', '\u2028', 'base64:', 'YQ==', 'é', '🗼', '\ufeff')
  const key = fc.oneof(
    fc.uint8Array({ minLength: 1, maxLength: 20 }),
    fc.array(piece, { minLength: 1, maxLength: 6 }).map(parts => Buffer.from(parts.join('')))
  )
  fc.assert(
    fc.property(key, key => {
      const line = keyLine(key)
      assert.match(line, /^[^\p{Cc}\u2028\u2029]+$/u)
      assert.deepEqual(Buffer.from(keyOfLine(line)), Buffer.from(key))
    })
  )
})

t.test('key lines: text that only resembles an encoded key → taken literally', async t => {
  for (const text of ['base64:', 'base64:no', 'base64:YQ==', 'base64:/w', 'base64:%', 'BASE64:/w==', 'user:1'])
    t.equal(Buffer.from(keyOfLine(text)).toString(), text)
})

t.test('keys, then get and delete with each printed line → works for every key', async t => {
  const cluster = new TestCluster()
  const keys = [
    'plain',
    'with space',
    'on two\r\nlines',
    '\u001b[31mred',
    'base64:/w==',
    ' edge ',
    '{"json":1}',
    Buffer.from([0xc3, 0x28, 0x0a])
  ]
  for (const key of keys) await putBlind(cluster, key, '1')
  const terminal = new TestTerminal(cluster)
  t.equal(await run(terminal, 'keys'), 0)
  const lines = terminal.out.trimEnd().split('\n')
  t.equal(lines.length, keys.length)
  t.strictSame(
    lines.filter(line => !line.startsWith('base64:')),
    ['plain', 'with space', '{"json":1}']
  )
  for (const line of lines) {
    const read = new TestTerminal(cluster)
    t.equal(await run(read, 'get', line), 0, line)
    t.equal(read.out, '1')
    t.equal(await run(new TestTerminal(cluster), 'delete', line), 0)
    t.equal(await run(new TestTerminal(cluster), 'get', line), 1)
  }
})

t.test('keys: a limit that ends within the second page, then its cursor → every key once', async t => {
  const cluster = new TestCluster()
  const keys = Array.from({ length: limits.listPageMax + 300 }, (_, index) => `k${String(index).padStart(5, '0')}`)
  await Promise.all(keys.map(key => putBlind(cluster, key, '1')))
  const listed = async (...flags: string[]): Promise<{ keys: string[]; cursor?: string }> => {
    const terminal = new TestTerminal(cluster)
    t.equal(await run(terminal, 'keys', '--json', ...flags), 0)
    return JSON.parse(terminal.out) as { keys: string[]; cursor?: string }
  }
  const first = await listed('--limit', String(limits.listPageMax + 100))
  t.equal(first.keys.length, limits.listPageMax + 100)
  t.same((await listed('--cursor', first.cursor ?? '')).keys, keys.slice(first.keys.length))
})
