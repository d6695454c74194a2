import t from 'tap'
import { race } from './race-script.ts'

// The rows of `firstPhase`.

t.test(
  'race: a host writes, reads and writes again → one intent, and then one vote each',
  race(`
    put h1 k a
    get h1 k → a
    put h1 k b
    votes h1 → intent value confirm value
    expect k b
  `)
)

t.test(
  'race: another host has written last → the next write announces a round',
  race(`
    put h1 k a
    put h2 k b
    put h1 k c
    votes h1 → intent value intent value
    expect k c
  `)
)

t.test(
  'race: a reader holds an intent → it announces a round, and writes the value again',
  race(`
    put h1 k a
    hold *→h2 voted
    start put h2 k b
    allow all
    stored h3 k → a intent
    get h3 k → a
    votes h3 → intent value
    deliver all
    finish h2 → written | indeterminate unavailable
  `)
)

t.test(
  'race: a host takes a lock that it held last → it announces a round, for the fence',
  race(
    `
    create h1 k a ttl=1s
    wait 1100ms
    create h1 k b ttl=1s
    votes h1 → intent value intent value
  `,
    { hasLocks: true }
  )
)

t.test(
  'race: a sole owner writes twice → no intent',
  race(
    `
    put h1 k a
    put h1 k b
    votes h1 → value-alone value
    expect k b
  `,
    { hosts: 1 }
  )
)

// The rows of `stepAfter`.

t.test(
  'race: a reader has missed a write → its confirmation is outvoted, and it reads the new value',
  race(`
    put h1 k a
    drop h1→h3 value
    put h1 k b
    get h3 k → b
    votes h3 → confirm intent value
  `)
)

t.test(
  'race: two owners are down → a confirmation fails, and so does an intent',
  race(`
    put h1 k a
    kill h2
    kill h3
    get h1 k → refused quorum_unavailable
    put h1 other b → refused quorum_unavailable
    votes h1 → intent value confirm intent
  `)
)

t.test(
  'race: a confirmation is late for one of two reads → the other tries again',
  race(`
    put h1 k a
    hold *→h1 voted
    start get h1 k
    start get h1 k within=200ms
    start get h1 k
    drop h1→* confirm
    deliver *→h1 voted
    finish h1 → a
    allow all
    finish h1 → refused quorum_unavailable
    finish h1 → a
    votes h1 → intent value confirm confirm confirm
  `)
)

t.test(
  'race: an intent arrives after a higher round → its host announces a higher one still',
  race(`
    hold h1→* intent
    drop h2→h1 vote
    start put h1 k a
    put h2 k b
    deliver all
    finish h1 → written
    votes h1 → intent intent value
    expect k a
  `)
)

t.test(
  'race: an intent is lost → the put is refused, and has no effect',
  race(`
    put h1 k a
    drop h2→* intent
    put h2 k b within=100ms → refused quorum_unavailable
    allow all
    expect k a
  `)
)

t.test(
  'race: a host takes a new id while the owners promise → it announces again',
  race(`
    hold *→h1 voted
    start put h1 k a
    failing h1
    # A lost write costs the host its id, once another write succeeds.
    start put h1 lost b
    sound h1
    start put h1 stored c
    votes h1 → intent intent intent
    deliver all
    finish h1 → written
    finish h1 → written
    finish h1 → written
    votes h1 → intent intent intent value value value
    expect k a
  `)
)

t.test(
  'race: a host becomes degraded while it announces → it starts over',
  race(`
    hanging h1
    start put h1 k a within=30s
    wait 10s
    sound h1
    finish h1 → written
    votes h1 → intent intent value
    expect k a
  `)
)

t.test(
  'race: a host becomes degraded while it confirms → it starts over',
  race(`
    put h1 k a
    hanging h1
    start put h1 other b within=30s
    drop h1→* confirm
    start get h1 k within=30s
    allow all
    wait 10s
    sound h1
    finish h1 → written
    finish h1 → a
    # The votes on the two keys may come in either order.
    votes h1 → intent value intent confirm confirm intent value | intent value intent confirm intent confirm value
  `)
)

t.test(
  'race: a value is outvoted by one that is not based on it → its request runs again, on the winner',
  race(`
    put h1 k a
    delete h1 k
    hold h1→* value
    drop h2→h1 vote
    start create h1 k b
    create h2 k c
    deliver all
    finish h1 → refused key_exists
    expect k c
  `)
)

t.test(
  'race: a value is outvoted by one that is based on it → its request does not run again',
  race(`
    put h1 k a
    hold h1→* value
    drop h2→h3 intent
    start put h1 k b
    put h2 k c
    deliver all
    finish h1 → indeterminate unavailable
    expect k c
  `)
)

t.test(
  'race: a value is outvoted by an intent alone → its host completes it in a higher round',
  race(`
    put h1 k a
    delete h1 k
    hold h1→* value
    start create h1 k b
    drop *→h2 voted
    put h2 k c within=50ms → refused quorum_unavailable
    deliver all
    finish h1 → written
    votes h1 → intent value value value intent value
    expect k b
  `)
)

t.test(
  'race: two stores refuse a value → its outcome is unknown, and a read at its host completes it',
  race(`
    put h1 k a
    full h2
    full h3
    put h1 k b → indeterminate quorum_unavailable
    sound h2
    sound h3
    expect k b
  `)
)

t.test(
  'race: a value is lost on its way → its outcome is unknown, and its host announces its next write',
  race(`
    put h1 k a
    drop h1→* value
    put h1 k b within=100ms → indeterminate quorum_unavailable
    allow all
    put h1 k c
    votes h1 → intent value value intent value
    expect k c
  `)
)

t.test(
  'race: the round of a sole owner is below its floor → it starts over above it',
  race(
    `
    put h1 k a
    delete h1 k
    purge
    stored h1 k → nothing
    put h1 k b
    votes h1 → value-alone value value-alone value-alone
    expect k b
  `,
    { hosts: 1 }
  )
)

t.test(
  'race: the store of a sole owner refuses a value → the put is refused',
  race(
    `
    full h1
    put h1 k a → refused quorum_unavailable
    sound h1
    expect k absent
  `,
    { hosts: 1 }
  )
)

t.test(
  'race: the disk of a sole owner fails a value → the put is refused, and the next one begins with an intent',
  race(
    `
    failing h1
    put h1 k a → refused quorum_unavailable
    put h1 k b → refused quorum_unavailable
    votes h1 → value-alone intent
  `,
    { hosts: 1 }
  )
)

t.test(
  'race: the disk of a sole owner hangs → the outcome is unknown, and the value is there once the disk answers',
  race(
    `
    hanging h1
    put h1 k a within=100ms → indeterminate quorum_unavailable
    sound h1
    wait 1s
    expect k a
  `,
    { hosts: 1 }
  )
)
