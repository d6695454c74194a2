import t from 'tap'
import { EventNumbers } from '../../api/nats/event-publisher.ts'

t.test('event numbers: two buckets → each counts from 1', async t => {
  const numbers = new EventNumbers(10)
  t.same(
    ['a', 'a', 'b', 'a', 'b'].map(bucket => numbers.next(bucket)),
    [1, 2, 1, 3, 2]
  )
  t.equal(numbers.lastOf('a'), 3)
  t.equal(numbers.lastOf('none'), 0)
  t.equal(numbers.total, 5)
})

t.test(
  'event numbers: more buckets than the limit → watched ones are kept; the numbers of a forgotten one still rise',
  async t => {
    const numbers = new EventNumbers(3)
    for (let times = 0; times < 5; times++) numbers.next('watched')
    const before = numbers.next('old')
    for (const bucket of ['x', 'y', 'z']) {
      t.equal(numbers.lastOf('watched'), 5)
      numbers.next(bucket)
    }
    t.equal(numbers.next('watched'), 6)
    t.equal(numbers.lastOf('old'), undefined)
    t.ok(numbers.next('old') > before)
  }
)
