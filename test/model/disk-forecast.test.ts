import t from 'tap'
import { FigureHistory, secondsUntilFull } from '../../model/history/figure-history.ts'
import { figuresBetween, noTotals } from '../../model/history/host-totals.ts'

const hour = Array.from({ length: 360 }, (_, at) => at * 10)

t.test('disk: 1 MB a second with noise, 3.6 GB left → full in an hour', async t => {
  const used = hour.map((seconds, at) => 5e9 + seconds * 1e6 + (at % 7) * 1e5)
  const left = secondsUntilFull(hour, used, used.at(-1)! + 3.6e9)
  t.ok(Math.abs(left - 3_600) < 5, `${left}`)
})

t.test('disk: constant, shrinking, or known for less than ten minutes → never full', async t => {
  const never = Number.POSITIVE_INFINITY
  const constant = hour.map(() => 5e9)
  const shrinking = hour.map(seconds => 5e9 - seconds)
  t.equal(secondsUntilFull(hour, constant, 6e9), never)
  t.equal(secondsUntilFull(hour, shrinking, 6e9), never)
  t.equal(secondsUntilFull(hour.slice(0, 60), hour.slice(0, 60), 6e9), never)
  t.equal(secondsUntilFull([], [], 0), never)
})

/** A disk of 100 GB whose files never grow: new records take the free space inside them. */
class Disk {
  readonly history = new FigureHistory(360, 10_000)
  bytes = 100e9
  room: number

  constructor(room: number) {
    this.room = room
  }

  /** @returns the forecast after that time */
  pass(seconds: number, bytesPerSecond: number, hostsDown: number): number | null {
    for (let passed = 0; passed < seconds; passed += 10) {
      this.room -= 10 * bytesPerSecond
      const totals = { ...noTotals(10_000), diskBytes: this.bytes, diskUsedBytes: 90e9, diskRoomBytes: this.room, hostsDown }
      this.history.add(0, 10_000, figuresBetween(noTotals(0), totals))
    }
    return this.history.forecast.disk_full_seconds
  }
}

t.test('disk: a steady hour, then a host is down → after 30 s, the time to the mark at the pace of the outage', async t => {
  const disk = new Disk(330e6)
  t.equal(disk.pass(3_600, 0, 0), null)
  t.equal(disk.pass(30, 1e6, 1), 300)
  t.equal(disk.history.forecast.disk_growth.observed_seconds, 20)
  disk.bytes += 600e6
  disk.room += 600e6
  t.equal(disk.pass(100, 1e6, 1), 800, 'a larger disk gains time')
  t.equal(disk.pass(60, 0, 0), null, 'the growth has ended with the outage')
})

t.test('disk: a host is down, and the room lasts for long → no forecast from seconds, but from ten minutes', async t => {
  const disk = new Disk(50e9)
  t.equal(disk.pass(300, 1e6, 1), null)
  t.equal(disk.pass(310, 1e6, 1), 49_390)
})

t.test('disk: it fills for an hour, and another host restarts → the forecast stays', async t => {
  const disk = new Disk(50e9)
  t.equal(disk.pass(3_600, 1e6, 0), 46_400)
  t.equal(disk.pass(60, 1e6, 1), 46_340)
  t.equal(disk.pass(60, 1e6, 0), 46_280)
})
