import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { readConfiguration } from '../../deploy/configuration/configuration.ts'
import { NeededKeys, readRecordKeys } from '../../deploy/disk/host-encryption.ts'
import { type Key, keyOfText } from '../../model/key.ts'
import { ActorSystem } from '../../runtime/actor-system.ts'
import { spareExtension } from '../../storage/log/log-segment.ts'
import { keyIdOf, RecordCipher, UnknownKey } from '../../storage/records/record-cipher.ts'
import { plainFormat } from '../../storage/records/record.ts'
import { CorruptRecord } from '../../storage/record-store.ts'
import { RecordRenewal } from '../../storage/records/record-renewal.ts'
import { put, scanAll } from '../contract/store-harness.ts'
import fc from '../properties.ts'
import { LmdbHarness } from './lmdb-harness.ts'

const [first, second] = [Buffer.alloc(32, 1), Buffer.alloc(32, 2)]
const place = [3, keyOfText('people', 'anna')] as const
const secret = 'a value that nobody else may read'

function packed(cipher: RecordCipher, payload: Uint8Array): Buffer {
  const bytes = Buffer.alloc(cipher.sizeOf(payload))
  cipher.write(bytes, 0, ...place, payload)
  return bytes
}

function filesIn(directory: string): Buffer {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter(entry => entry.isFile())
  return Buffer.concat(files.map(file => contentOf(join(file.parentPath, file.name))))
}

/** A store does not wait for the removal of its spare segments, so one may go after it was listed. */
function contentOf(path: string): Buffer {
  try {
    return readFileSync(path)
  } catch (error) {
    if (path.endsWith(spareExtension) && (error as NodeJS.ErrnoException).code === 'ENOENT') return Buffer.alloc(0)
    throw error
  }
}

t.test('cipher: any record → read back; any changed byte or another place → corrupt', async t => {
  const cipher = new RecordCipher([first])
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 300 }), fc.nat(), fc.integer({ min: 1, max: 255 }), (payload, at, change) => {
      const bytes = packed(cipher, payload)
      t.same(cipher.read(bytes, bytes.length, ...place), payload)
      t.throws(() => cipher.read(bytes, bytes.length, 4, place[1]), CorruptRecord)
      bytes[at % bytes.length]! ^= change
      t.throws(() => cipher.read(bytes, bytes.length, ...place), CorruptRecord)
    }),
    { numRuns: 100 }
  )
})

t.test('cipher: the flag of an encrypted record is cleared → damage, not a plain record', async t => {
  const cipher = new RecordCipher([first])
  const bytes = packed(cipher, Buffer.from(secret))
  bytes[1] = 0
  t.throws(() => cipher.read(bytes, bytes.length, ...place), CorruptRecord)
})

t.test('cipher: equal records → different bytes; a missing key → not taken for damage', async t => {
  const cipher = new RecordCipher([first])
  const payload = Buffer.from(secret)
  const bytes = packed(cipher, payload)
  t.notSame(bytes, packed(cipher, payload))
  t.throws(() => new RecordCipher([second]).read(bytes, bytes.length, ...place), UnknownKey)
  t.same(new RecordCipher([second, first]).read(bytes, bytes.length, ...place), payload)
  const plain = Buffer.alloc(plainFormat.sizeOf(payload))
  plainFormat.write(plain, 0, ...place, payload)
  t.same(cipher.read(plain, plain.length, ...place), payload)
})

t.test(
  'a store with plain records gets a key, then another one → each time all records are written again, none is lost',
  async t => {
    const directory = mkdtempSync(join(tmpdir(), 'carillon-encryption-'))
    const keys: Key[] = Array.from({ length: 250 }, (_, number) => keyOfText('b', `k${String(number).padStart(3, '0')}`))
    const expected = keys.map((key, number) => [key, `${secret} ${number}`])
    const plain = new LmdbHarness({ sealAfterMs: 5 }, directory)
    const before = await plain.open()
    for (const [at, key] of keys.entries()) await put(before, at % 2, key, Buffer.from(`${secret} ${at}`))
    await plain.settled(before)
    await before.close()
    await plain.writer!.close()
    t.ok(filesIn(directory).includes(secret))

    const cipher = new RecordCipher([first])
    const harness = new LmdbHarness({ sealAfterMs: 5, format: cipher }, directory, { format: cipher, compression: 'deflate' })
    t.teardown(() => harness.end())
    const store = await harness.open()
    const system = new ActorSystem()
    const renewal = new RecordRenewal(store, 1, slice => system.background('renewal', slice))
    const all = (): unknown => [...scanAll(store, 0, 50), ...scanAll(store, 1, 50)].sort()
    for (const present of [first, second]) {
      cipher.renew([present, first])
      renewal.begin()
      const busy = keyOfText('busy', 'key')
      for (let round = 0; !renewal.isDone; round++) {
        await put(store, 2, busy, Buffer.from(String(round)))
        await new Promise(resolve => setTimeout(resolve, 5))
      }
      t.same(all(), expected)
      for (const partition of [0, 1]) t.same(store.outdated(partition, undefined, 10).keys, [])
    }
    await harness.settled(store)
    cipher.renew([second])
    t.same(all(), expected)
  }
)

t.test('keys: from the setting, a file or a command; wrong ones → refused without being shown', async t => {
  const directory = mkdtempSync(join(tmpdir(), 'carillon-keys-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  const file = join(directory, 'keys')
  const [one, two] = [first.toString('base64'), second.toString('base64')]
  writeFileSync(file, `${one}\n${two}\n`)
  const read = (given: object) =>
    readRecordKeys(readConfiguration({ hostname: 'h', workingDirectory: directory, given }).settings)
  t.same(await read({}), [])
  t.same(await read({ storageKeys: `${one}, ${two}` }), [first, second])
  t.same(await read({ storageKeysFile: file }), [first, second])
  t.same(await read({ storageKeysCommand: `tail -1 ${file}; echo hidden >&2` }), [second])
  await t.rejects(read({ storageKeysCommand: 'echo hidden; exit 3' }), /^storage\.keysCommand failed \(3\): run it by hand/)
  writeFileSync(file, `${one}\nshort\n`)
  await t.rejects(read({ storageKeysFile: file }), /key 2 in .* is invalid: expected 1 to 16 keys, each of 32 bytes/)
  writeFileSync(file, '\n')
  await t.rejects(read({ storageKeysFile: file }), /has 0 keys/)
})

t.test('the list of needed keys is damaged → refused with the name of its file', async t => {
  const directory = mkdtempSync(join(tmpdir(), 'carillon-needed-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  for (const text of ['', '{"needed":["a"', 'null', '{}', '{"needed":[1]}']) {
    writeFileSync(join(directory, 'record-keys.json'), text)
    t.throws(() => new NeededKeys(directory), /record-keys\.json is damaged/, text)
  }
})

t.test('a data directory says which keys it needs: one is missing → refused with its name', async t => {
  const directory = mkdtempSync(join(tmpdir(), 'carillon-needed-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  new NeededKeys(directory).check([])
  mkdirSync(join(directory, 'table'))
  writeFileSync(join(directory, 'table', 'data.mdb'), '')
  const plain = new NeededKeys(directory)
  t.equal(plain.hasOthers(keyIdOf(first)), true, 'a directory with plain records')
  plain.add(keyIdOf(first))
  const both = new NeededKeys(directory)
  both.check([second, first])
  t.throws(() => both.check([]), new RegExp(`with the key ${keyIdOf(first)}, which storage\\.keys does not contain`))
  both.add(keyIdOf(second))
  both.keepOnly(keyIdOf(second))
  const after = new NeededKeys(directory)
  after.check([second])
  t.equal(after.hasOthers(keyIdOf(second)), false)
  t.throws(() => after.check([first]), /does not contain/)
})
