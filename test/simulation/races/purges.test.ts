import t from 'tap'
import { race } from './race-script.ts'

t.test(
  'race: a value is deleted and purged while a host has it confirmed → it stays deleted',
  race(`
    put h1 k a
    hold h2→* confirm
    start get h2 k
    delete h1 k
    purge
    stored * k → nothing
    deliver all
    finish h2 → absent
    expect k absent
  `)
)

t.test(
  'race: an owner holds only its promise during a purge → repair does not erase it, and no acknowledged put is lost',
  race(`
    # Another key gives a reason to purge.
    put h1 other x
    delete h1 other
    # h1 has a majority for its round, but only its own replica has the value.
    hold h1→* value
    start put h1 k a
    # h3 announces a higher round. h2 promises and reports no value, which h3 does not hear yet.
    drop h1→h3 voted
    hold h2→h3 voted
    start get h3 k
    allow *→h3 voted
    stored h1 k → a intent
    stored h3 k → intent
    # Repair writes the key on h2 while the round for a floor watches, and on h3 after it.
    start purge
    hold h3→h3 replicate
    repair h1
    wait 200ms
    stored * other → nothing
    deliver h3→h3 replicate
    repair
    deliver h1→* value
    finish h1 → written
    deliver all
    finish h3 → any
    expect k a
  `)
)

t.test(
  'race: only its own host has a failed put, and that host misses the delete → both are purged',
  race(`
    put h2 k a
    drop h2→* value
    put h2 k b within=50ms → indeterminate quorum_unavailable
    drop h3→h2 vote
    delete h3 k
    allow all
    stored h2 k → b
    repair
    stored * k → deleted
    purge
    stored * k → nothing
    expect k absent
  `)
)
