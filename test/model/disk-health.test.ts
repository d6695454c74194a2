import t from 'tap'
import { DiskHealth, diskTerms } from '../../model/membership/disk-health.ts'

class WatchedDisk extends DiskHealth {
  nowMs = 0
  #operations = 0

  /** Operations that follow each other, each open at that many looks. */
  run(count: number, looks: number, backlogShare = 0, lookMs: number = diskTerms.lookMs): this {
    for (let done = 0; done < count; done++) {
      this.#operations++
      for (let look = 0; look < looks; look++) this.look(this.#operations, backlogShare, (this.nowMs += lookMs))
    }
    return this
  }

  calmMs(): number {
    const startMs = this.nowMs
    while (this.degradation !== undefined) this.run(1, 1)
    return this.nowMs - startMs
  }
}

t.test('disk health: a busy disk, a short stall, or a thread that is blocked again and again → no mark', async t => {
  t.equal(new WatchedDisk().run(100, 2, 1).degradation, undefined)
  t.equal(new WatchedDisk().run(1, 15).run(40, 1).run(1, 15).degradation, undefined)
  t.equal(new WatchedDisk().run(100, 2, 0, 5_000).degradation, undefined)
})

t.test('disk health: flushes hang, or take 500 ms → marked within 3 s, and full until the mark ends', async t => {
  t.same(new WatchedDisk().run(1, 16).degradation, { cause: 'disk_hangs', isFull: false })
  const disk = new WatchedDisk().run(5, 5)
  t.same(disk.degradation, { cause: 'disk_slow', isFull: false })
  t.same(disk.run(1, 5, 0.5).run(5, 5).degradation, { cause: 'disk_slow', isFull: true })
})

t.test('disk health: a slow host is full, and so begins no writes → the mark stays until it has caught up', async t => {
  const disk = new WatchedDisk().run(5, 5).run(300, 1, 0.9)
  t.same(disk.degradation, { cause: 'disk_slow', isFull: true })
  t.equal(disk.run(130, 1, 0).degradation, undefined)
})

t.test('disk health: relapses → the calm period doubles up to its limit, and starts over after a good while', async t => {
  const disk = new WatchedDisk()
  const seconds = (): number => disk.run(1, 16).calmMs() / 1_000
  t.same(Array.from({ length: 7 }, seconds), [12, 24, 48, 96, 192, 300, 300])
  disk.nowMs += diskTerms.relapseMs
  t.equal(seconds(), 12)
})
