import type { Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { DevCluster } from '../../../deploy/dev.ts'
import { connect } from '../../../api/client/client.ts'
import type { WatchGap } from '../../../api/client/watches/watch.ts'
import { fits } from '../../patterns.ts'
import { pauseLoad, inject } from '../cluster-rig.ts'

export async function watchGaps(t: Test, cluster: DevCluster): Promise<void> {
  await t.test(
    'watch(): 3 hosts under writes, one stops, one freezes, one loses a thread → each missed event lies in a reported gap',
    async t => {
      const [first, second, third] = cluster.hosts
      const writer = await connect({ servers: cluster.servers[0]! })
      const watcher = await connect({ servers: cluster.servers[1]! })
      t.teardown(() => Promise.all([writer.close(), watcher.close()]))
      const received = new Map<string, number>()
      const gaps: WatchGap[] = []
      const accepted = new Map<string, number>()
      const stop = new AbortController()
      await new Promise<void>(resolve => {
        const events = watcher.bucket('follow').watch({ onReady: resolve, onGap: gap => gaps.push(gap) })
        void (async () => {
          for await (const { key } of events) received.set(String(key), (received.get(String(key)) ?? 0) + 1)
        })()
      })
      const writing = (async () => {
        for (let turn = 0; !stop.signal.aborted; turn++, await pauseLoad()) {
          const key = `k${turn}`
          const done = await writer
            .bucket('follow')
            .put(key, turn, { timeoutMs: 1_000 })
            .catch(() => undefined)
          if (done !== undefined) accepted.set(key, Date.now())
        }
      })()
      const missing = (): string[] => [...accepted.keys()].filter(key => !received.has(key))
      const untilMoreArrive = async (): Promise<void> => {
        const before = accepted.size
        await until('events arrive again', () => accepted.size > before + 50 && received.has([...accepted.keys()].at(-20)!))
      }
      await untilMoreArrive()

      await t.test('the watcher’s host stops normally and restarts → all events arrive once, and no gap is reported', async t => {
        const stopped = cluster.processOf(second!.name)!
        stopped.kill('SIGTERM')
        await until('it has ended', () => stopped.exitCode !== null)
        await untilMoreArrive()
        await until('almost all events arrived', () => missing().length < 20)
        const late = missing()
        await until('the remaining events arrived', () => late.every(key => received.has(key)))
        t.same(
          [...received].filter(([, times]) => times > 1),
          []
        )
        t.same(gaps, [])
        await until(
          'it is back',
          async () => (await fetch(`http://127.0.0.1:${second!.httpPort}/readyz`).catch(() => undefined))?.ok === true
        )
      })

      await t.test('another host’s process freezes → a gap that names it', async t => {
        const { pid } = cluster.processOf(third!.name)!
        process.kill(pid!, 'SIGSTOP')
        try {
          await until('the gap is reported', () => gaps.some(({ hosts }) => hosts.includes(third!.name)))
        } finally {
          process.kill(pid!, 'SIGCONT')
        }
        fits(t, gaps, [{ bucket: 'follow', why: 'host-silent', hosts: [third!.name] }])
        await untilMoreArrive()
      })

      await t.test('a data thread of another host ends → a gap that names the host', async t => {
        gaps.length = 0
        inject(cluster, first!.name, 'data-0', { kind: 'exit' })
        await until('the gap is reported', () => gaps.some(({ hosts }) => hosts.includes(first!.name)))
        await untilMoreArrive()
        t.same(
          missing().filter(key => !isCovered(gaps, accepted.get(key)!) && accepted.get(key)! < Date.now() - 2_000),
          []
        )
      })
      stop.abort()
      await writing
    }
  )
}

function isCovered(gaps: readonly WatchGap[], atMs: number): boolean {
  return gaps.some(({ from, to }) => from.getTime() <= atMs && atMs <= to.getTime())
}
