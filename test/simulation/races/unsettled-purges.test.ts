import t from 'tap'
import { race } from './race-script.ts'

t.test(
  'race: an owner has reported a value with its promise, and the others purge its delete → it stays deleted',
  race(`
    put h1 k a
    # h2 announces round 2. Its own replica promises, and reports the value.
    hold h2→* intent
    start touch h2 k ttl=600s
    delete h1 k
    # Repair brings the delete to h2, but not the intent to h3.
    drop h3→h3 replicate
    repair h2
    stored h1 k → deleted
    stored h2 k → deleted intent
    stored h3 k → deleted
    # The owners differ, so a floor needs a write of the key while its round watches.
    start purge
    drop h3→* intent
    put h3 k b within=50ms → refused quorum_unavailable
    wait 200ms
    deliver h2→h1 intent
    deliver all
    finish h2 → any
    expect k absent
  `)
)

t.test(
  'race: a value arrives after a floor over its dot was raised on another owner alone → it is not acknowledged and then stripped',
  race(`
    put h1 k a
    # No owner has the next value, when a later dot of its host reaches all of them.
    full h1
    hold h1→h2 value
    hold h1→h3 value
    start put h1 k b
    allow all
    sound h1
    put h1 j x
    delete h1 j
    drop *→h2 raise-floor
    drop *→h3 raise-floor
    purge
    deliver all
    finish h1 → written
    repair
    expect k b
  `)
)
