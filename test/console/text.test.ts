import t from 'tap'
import { listed } from '../../api/wording.ts'
import { counted, durationText, grouped, oneLine, timeText, visible } from '../../console/model/text.ts'

t.test('stored text: control characters, marks that reverse text and invisible ones → visible; the rest → unchanged', async t => {
  t.equal(visible('a\0b\x1b[31m'), 'a\\x00b\\x1b[31m')
  t.equal(visible('user\u202Egpj.exe\u200b'), 'user\\u{202e}gpj.exe\\u{200b}')
  t.equal(visible('<img onerror=x> é 漢 🔔\n\tx'), '<img onerror=x> é 漢 🔔\n\tx')
  t.equal(oneLine('a\nb\tc'), 'a\\nb\\tc')
  t.equal(oneLine('x'.repeat(500), 10), 'xxxxxxxxxx…')
})

t.test('numbers, lists and durations → short text', async t => {
  t.strictSame([0, 999, 1_000, 1_234_567].map(grouped), ['0', '999', '1,000', '1,234,567'])
  t.equal(counted(1, 'host'), '1 host')
  t.equal(counted(2_000, 'key'), '2,000 keys')
  t.equal(listed([]), '')
  t.equal(listed(['a']), 'a')
  t.equal(listed(['a', 'b']), 'a and b')
  t.equal(listed(['a', 'b', 'c', 'd']), 'a, b, c and d')
  t.equal(listed(['a', 'b', 'c', 'd', 'e']), 'a, b, c and 2 others')
  t.strictSame([-5, 59_999, 60_000, 7_200_000, 86_400_000, 200_000_000].map(durationText), [
    '0 s',
    '59 s',
    '1 min',
    '2 h',
    '1 day',
    '2 days'
  ])
})

t.test('times: of today → the time; of another day → with the date', async t => {
  const noon = new Date(2026, 5, 15, 12, 4, 9).getTime()
  t.equal(timeText(noon, noon + 60_000), '12:04:09')
  t.equal(timeText(noon, noon + 86_400_000), '2026-06-15 12:04:09')
})
