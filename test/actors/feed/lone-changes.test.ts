import t from 'tap'
import type { OpenNote } from '../../../actors/feed/feed-source.ts'
import { LoneChanges } from '../../../actors/feed/lone-changes.ts'
import { undonePlace } from '../../../actors/vnode/changes/list-head.ts'
import { FeedMarks } from '../../../model/feed-marks.ts'
import { keyOfText } from '../../../model/key.ts'

/** A note that is done, or a new feed at the position so far. `undone`: delivered from a list that has lost notes. */
type Event = readonly [list: number, key: string, how?: 'delivered' | 'undone'] | 'resume'

function listsWithLoneChanges(owners: number, events: readonly Event[]): number[] {
  const marks = new FeedMarks()
  const resume = (): LoneChanges => new LoneChanges(marks.all(), mark => marks.set(mark))
  let lone = resume()
  for (const event of events) {
    if (event === 'resume') {
      lone = resume()
      continue
    }
    const [list, name, how] = event
    const key = keyOfText('b', name)
    if (how !== undefined) lone.delivered(key, owners)
    lone.done({ list, noted: { key }, source: how === 'undone' ? { hole: { lack: { has: undonePlace } } } : {} } as OpenNote)
  }
  return [1, 2, 3].filter(list => lone.has(list))
}

const first: Event = [1, 'a', 'delivered']
const cases: Readonly<Record<string, readonly [owners: number, readonly Event[], lists: readonly number[]]>> = {
  'N=1 → none': [1, [first], []],
  'N=3, one note → lone, also after a resume': [3, [first, 'resume'], [1]],
  'N=3, a second list shows it after a resume → none': [3, [first, 'resume', [2, 'a'], 'resume'], []],
  'N=3, the same list again, and another key → lone': [3, [first, [1, 'a'], [2, 'b']], [1]],
  'N=3, another list brings a later change of the key → only that is lone': [3, [first, [2, 'a', 'delivered']], [2]],
  'N=3, the list has lost it, and goes on → lone': [3, [first, [1, 'b', 'undone'], [2, 'b']], [1]],
  'N=5, two lists → lone': [5, [first, [2, 'a'], [2, 'a']], [1]],
  'N=5, three lists → none': [5, [first, [2, 'a'], 'resume', [3, 'a']], []]
}

for (const [name, [owners, events, lists]] of Object.entries(cases))
  t.test(`lone changes: ${name}`, async t => void t.strictSame(listsWithLoneChanges(owners, events), lists))
