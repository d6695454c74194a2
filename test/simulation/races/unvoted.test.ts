import t from 'tap'
import { race } from './race-script.ts'

const lastWins = { properties: { resolver: 'last-write-wins' } } as const

for (const [name, properties] of Object.entries({
  plain: {},
  'last-write-wins': lastWins.properties,
  set: { type: 'set' }
} as const))
  t.test(
    `race: a ${name} key is deleted and purged between the read and the write of a touch → it stays deleted`,
    race(
      `
      put h1 k ["a"]
      hold *→h2 same
      start touch h2 k ttl=60s
      wait 200ms
      delete h1 k
      purge
      stored * k → nothing
      deliver all
      finish h2 → any
      repair
      expect k absent
      `,
      { properties }
    )
  )

t.test(
  'race: last write wins, a host deletes a value with a later stamp that it lacks → a concurrent touch does not undo that',
  race(
    `
    ahead h1 2s
    drop h1→h3 replicate-list
    put h1 k a
    # The touch has read the value, and h2 has not heard of the delete when it makes its copy.
    hold h1→h2 *
    hold h3→h2 *
    start touch h2 k ttl=60s
    wait 200ms
    delete h3 k
    deliver h1→h2 same
    deliver all
    finish h2 → any
    repair
    expect k absent
    `,
    lastWins
  )
)

t.test(
  'race: last write wins, a put has the same stamp as the value before it → a concurrent touch of that value does not undo it',
  race(
    `
    # h1 is ahead by the time that passes until the second put.
    drop h1→h3 replicate-list
    ahead h1 220ms
    start put h1 k a
    hold h1→h2 same
    hold h3→h2 *
    start touch h2 k ttl=60s
    wait 170ms
    put h3 k b
    deliver h1→h2 same
    deliver all
    finish h1
    finish h2 → any
    repair
    expect k b
    `,
    lastWins
  )
)
