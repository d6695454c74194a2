import t from 'tap'
import { race } from './race-script.ts'

t.test(
  'race: a failed renewal is on one owner, and a read finds the value expired → it stays expired',
  race(`
    put h3 k a ttl=1s
    drop h3→* value
    touch h3 k ttl=600s within=50ms → indeterminate quorum_unavailable
    allow all
    wait 1s
    drop h1→h3 *
    get h1 k → absent
    allow all
    repair
    expect k absent
  `)
)

t.test(
  'race: a failed renewal is on one owner, and the expired value is deleted → it stays deleted',
  race(`
    put h3 k a ttl=1s
    drop h3→* value
    put h3 k b within=50ms → indeterminate quorum_unavailable
    allow all
    wait 1s
    drop h1→h3 *
    delete h1 k
    allow all
    repair
    expect k absent
  `)
)

t.test(
  'race: a store refuses the intent of its own host, and repair follows → no owner forgets a promise',
  race(`
    put h1 k a
    # h3 announces round 2. Only its own replica has promised so far.
    hold h3→h1 intent
    drop h3→h2 intent
    start touch h3 k ttl=600s
    allow all
    # h2 announces round 2, and then round 3. Only h3 stores the second intent, in place of its own.
    full h2
    drop h2→h1 intent
    put h2 k b within=50ms → any
    sound h2
    allow all
    # h2 has no record of these rounds. Its next value must not claim to replace that intent.
    put h2 k c
    repair
    # h1 promises round 2 to h3, and reports c.
    hold h1→h3 *
    deliver h3→h1 intent
    allow all
    put h2 k d
    deliver all
    finish h3 → any
    expect k d
  `)
)

t.test(
  'race: a late repair brings a failed put to owners that have only seen the delete → the key stays deleted',
  race(`
    put h1 k a
    drop h1→* value
    put h1 k b within=50ms → indeterminate quorum_unavailable
    allow all
    hold h2→h2 replicate
    hold h3→h3 replicate
    repair h1
    allow all
    # The delete is not based on b, but it replaces b on h1.
    drop h2→h1 intent
    delete h2 k
    allow all
    stored * k → deleted
    # The contexts differ, so a floor needs a write of the key while its round watches. h2 and h3 must not purge.
    start purge
    drop h1→* intent
    put h1 k c within=50ms → refused quorum_unavailable
    wait 200ms
    deliver all
    get h2 k → absent
    repair
    expect k absent
  `)
)

t.test(
  'race: a get of an expired value is decided together with a put that times out → the new value gets its own vote at its expiry',
  race(`
    put h1 k a ttl=1s
    wait 1s
    hold *→h1 voted
    start get h1 k
    # These two wait, and are decided together.
    start get h1 k
    start put h1 k b ttl=3s within=150ms
    hold h1→* value
    deliver *→h1 voted
    finish h1 → absent
    wait 150ms
    deliver all
    finish h1 → absent
    finish h1 → indeterminate quorum_unavailable | indeterminate timeout
    get h1 k → b
    # A renewal reaches only h3.
    full h1
    drop h1→h2 value
    touch h1 k ttl=900s within=100ms → indeterminate quorum_unavailable | indeterminate timeout
    sound h1
    allow all
    wait 3s
    drop h1→h3 *
    delete h1 k
    allow all
    repair
    expect k absent
  `)
)
