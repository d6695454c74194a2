// test: slow
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { type Log, type LogFields, silentLog } from '../../runtime/log.ts'
import { SharedLogLevel } from '../../runtime/threads/shared-log-level.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import {
  incarnationsFrom,
  ThreadGroup,
  type ThreadGroupOptions,
  type ThreadGroupSpec
} from '../../runtime/threads/thread-group.ts'
import type { ThreadEnd, ThreadSpec, WorkerHost } from '../../runtime/threads/worker-host.ts'
import { fits, rejectsWith } from '../patterns.ts'
import type { ThreadFixtureConfig } from './fixtures/thread.ts'

const module = new URL('./fixtures/thread.js', import.meta.url)

function thread(
  name: string,
  options: Partial<ThreadSpec> & { readonly fixture?: (life: number) => Partial<ThreadFixtureConfig> } = {}
): ThreadSpec {
  const { fixture, ...spec } = options
  const configure = (life: number) => ({ config: { failStart: false, neverDrains: false, ...fixture?.(life) } })
  return { name, module, configure, heartbeatMs: 50, ...spec }
}

function group(
  threads: readonly ThreadSpec[],
  spec: Partial<ThreadGroupSpec> = {},
  options: Partial<ThreadGroupOptions> = {}
): { readonly threads: ThreadGroup; readonly ends: ThreadEnd[]; readonly replaced: string[]; readonly gaveUp: Error[] } {
  const ends: ThreadEnd[] = []
  const replaced: string[] = []
  const gaveUp: Error[] = []
  const made = new ThreadGroup(
    { name: 'threads', strategy: 'one-for-one', intensity: 3, periodMs: 60_000, threads, ...spec },
    {
      host: 'h',
      clock: systemClock,
      log: silentLog,
      incarnationBase: incarnationsFrom(systemClock),
      beforeReplace: end => void ends.push(end),
      onReplaced: name => replaced.push(name),
      onGiveUp: error => gaveUp.push(error),
      ...options
    }
  )
  return { threads: made, ends, replaced, gaveUp }
}

/** Ends the thread. The reply to the command may be lost with it. */
async function kill(thread: WorkerHost, how: string): Promise<void> {
  await thread.command(how, undefined).catch(() => undefined)
}

async function handledBy(thread: WorkerHost): Promise<number | undefined> {
  const family = (await thread.metrics()).find(({ name }) => name === 'actor_messages_handled_total')
  return family?.series.find(({ labels }) => labels['kind'] === 'worker')?.value
}

const failures: readonly {
  readonly how: string
  readonly command: string
  readonly error: RegExp
  readonly spec?: Partial<ThreadSpec>
}[] = [
  { how: 'throws an uncaught error', command: 'throw', error: /thrown on command/ },
  { how: 'leaves a rejection unhandled', command: 'reject', error: /rejected on command/ },
  { how: 'calls process.exit', command: 'exit', error: /exited with code 7/ },
  { how: 'blocks in an endless loop', command: 'spin', error: /silent for 1000 ms/, spec: { silenceMs: 1_000 } },
  {
    how: 'runs out of memory',
    command: 'exhaustMemory',
    error: /memory/i,
    spec: { resourceLimits: { maxOldGenerationSizeMb: 24 }, silenceMs: 60_000 }
  }
]

for (const { how, command, error, spec } of failures) {
  t.test(`threads: one ${how} → it is replaced, the other is untouched, and both answer`, async t => {
    const { threads, ends, replaced } = group([thread('one', spec), thread('two')])
    await threads.start()
    const one = threads.thread('one')!
    const before = (await threads.describe(10_000)).children
    for (let ping = 0; ping < 3; ping++) await one.command('tell', { kind: 'ping' })
    await until('three messages were handled', async () => (await handledBy(one)) === 3)
    await kill(one, command)
    await until('the replacement', () => replaced.length === 1)
    t.same(replaced, ['one'])
    t.equal(ends.length, 1)
    fits(t, ends[0]!.error?.message, error)
    t.equal(ends[0]!.life, 1)
    t.equal(await one.command('echo', 'here'), 'here')
    await one.command('tell', { kind: 'ping' })
    await until('its counters continue those of the old thread', async () => (await handledBy(one)) === 4)
    const [after, other] = (await threads.describe(10_000)).children
    t.equal(after!.restarts, 1)
    t.equal(after!.state, 'running')
    fits(t, after!.last_crash?.error, error)
    t.equal(other!.restarts, 0)
    t.equal(
      other!.children[0]!.children[0]!.incarnation,
      before[1]!.children[0]!.children[0]!.incarnation,
      'the same incarnation'
    )
    t.ok(
      after!.children[0]!.children[0]!.incarnation > before[0]!.children[0]!.children[0]!.incarnation,
      'I22: an incarnation number never used before'
    )
    await threads.stop()
    t.equal(one.state, 'stopped')
  })
}

t.test(
  'threads: an actor crashes → it restarts in its thread; a second crash within the period → the thread is replaced',
  async t => {
    const { threads, ends, replaced } = group([thread('one')])
    await threads.start()
    const one = threads.thread('one')!
    await one.command('tell', { kind: 'crash' })
    await until('the crash report', () => one.crashes().length === 1)
    fits(t, one.crashes()[0], {
      actor: 'worker',
      kind: 'worker',
      message_kind: 'crash',
      error: 'Error: the actor crashes',
      summary: { pings: 0 }
    })
    const worker = (await one.describe(10_000)).children[0]!.children[0]!
    fits(t, worker, { name: 'worker', state: 'running', restarts: 1, last_crash: { message_kind: 'crash' } })
    await one.command('tell', { kind: 'crash' })
    await until('the replacement', () => replaced.length === 1)
    t.match(ends[0]!.error?.message, /supervisor root gave up/)
    t.strictSame(
      (await one.describe(10_000)).actor_crashes?.map(crash => [crash.actor, crash.restarted_by]),
      [
        ['worker', 'root'],
        ['worker', null]
      ],
      'the new thread lists the crashes of the old one'
    )
    await threads.stop()
  }
)

t.test('threads: the second thread does not start → start() rejects with the cause, and the first is stopped', async t => {
  const { threads } = group([thread('one'), thread('two', { fixture: () => ({ failStart: true }) })])
  await rejectsWith(t, threads.start(), { message: /thread two did not start/, cause: { message: /the fixture fails to start/ } })
  t.equal(threads.thread('one')!.state, 'stopped')
})

t.test(
  'threads: a start takes longer than all limits but makes progress → it completes; one that is stuck → it is ended',
  { skip: process.platform !== 'linux' },
  async t => {
    const outcomeOf = async (start: NonNullable<ThreadFixtureConfig['start']>, startMs: number): Promise<string> => {
      const limits = { heartbeatMs: 200, silenceMs: 300, startMs }
      const { threads } = group([thread('one', { ...limits, fixture: () => ({ start }) })])
      const outcome = await threads.start().then(
        () => 'started',
        (error: Error) => String(error.cause)
      )
      await threads.stop()
      return outcome
    }
    const outcomes = [
      outcomeOf('crawls', 3_500),
      outcomeOf('spins', 1_000),
      outcomeOf('sleeps', 3_500),
      outcomeOf('waits', 3_500)
    ]
    fits(t, await Promise.all(outcomes), [/^started$/, / 1000 ms/, / 3500 ms/, /'start' within 3500 ms/])
  }
)

t.test('threads: replacements fail to start → they count as restarts, until the group gives up and stops', async t => {
  const { threads, gaveUp } = group([thread('one', { fixture: life => ({ failStart: life > 1 }) }), thread('two')], {
    intensity: 2,
    backoff: { baseMs: 1, maxMs: 5 }
  })
  await threads.start()
  await kill(threads.thread('one')!, 'exit')
  await until('the group gave up', () => gaveUp.length === 1)
  t.match(gaveUp[0]!.message, /threads gave up: more than 2 restarts/)
  t.equal(threads.thread('two')!.state, 'stopped')
})

t.test('threads: one-for-all, one thread exits → both are replaced', async t => {
  const { threads, replaced } = group([thread('one'), thread('two')], { strategy: 'one-for-all' })
  await threads.start()
  await kill(threads.thread('two')!, 'exit')
  await until('both are replaced', () => replaced.length === 2)
  t.same(replaced, ['one', 'two'])
  await threads.stop()
})

t.test('threads: a thread exits → its replacement starts only once beforeReplace has resolved', async t => {
  const order: string[] = []
  let open: () => void = () => undefined
  const gate = new Promise<void>(resolve => (open = resolve))
  const { threads } = group(
    [
      thread('one', {
        fixture: life => {
          order.push(`life ${life}`)
          return {}
        }
      })
    ],
    {},
    {
      beforeReplace: async () => {
        order.push('repair')
        await gate
        order.push('repaired')
      },
      onReplaced: () => order.push('replaced')
    }
  )
  await threads.start()
  await kill(threads.thread('one')!, 'exit')
  await until('the repair', () => order.includes('repair'))
  open()
  await until('the replacement', () => order.includes('replaced'))
  t.same(order, ['life 1', 'repair', 'repaired', 'life 2', 'replaced'])
  await threads.stop()
})

t.test('threads: a thread never finishes draining → it is stopped after drainMs', async t => {
  const { threads } = group([thread('one', { drainMs: 50, fixture: () => ({ neverDrains: true }) })])
  await threads.start()
  await threads.stop()
  fits(t, (await threads.describe(10_000)).children[0], {
    state: 'stopped',
    last_crash: { error: /did not answer 'drain' within 50 ms/ }
  })
})

t.test('threads: an unknown command, or one to a stopped thread → it rejects with the reason', async t => {
  const { threads } = group([thread('one')])
  await threads.start()
  const one = threads.thread('one')!
  t.equal(threads.thread('three'), undefined)
  await rejectsWith(t, one.command('dance', undefined), { message: /no command dance/ })
  const metrics = await one.metrics()
  t.ok(metrics.some(family => family.name === 'actors'))
  await threads.stop()
  await rejectsWith(t, one.command('echo', 1), { message: /is not running/ })
})

t.test(
  'threads: a thread blocked in native code cannot be terminated → onStuck is called, so that main can end the process',
  async t => {
    const stuck: Error[] = []
    const one = thread('one', { silenceMs: 1_000, exitMs: 200 })
    const { threads, replaced } = group([one], {}, { onStuck: error => stuck.push(error) })
    await threads.start()
    await kill(threads.thread('one')!, 'block')
    await until('the call of onStuck', () => stuck.length === 1)
    fits(t, stuck[0], { message: /could not be terminated within 200 ms/, cause: { message: /silent for 1000 ms/ } })
    await until('the replacement, once the native call has returned', () => replaced.length === 1)
    await threads.stop()
  }
)

t.test('threads: the program leaves something open when it stops → the log names it, and the thread is terminated', async t => {
  const said: LogFields[] = []
  const { threads, gaveUp } = group(
    [thread('one', { exitMs: 5_000 })],
    {},
    { log: { ...silentLog, warn: fields => void said.push(fields) } }
  )
  await threads.start()
  await threads.thread('one')!.command('leaveOpen', undefined)
  await threads.stop()
  fits(t, said, [{ open: ['Timeout'] }])
  fits(t, (await threads.describe(10_000)).children[0], { state: 'stopped', last_crash: { error: /did not end within 5000 ms/ } })
  t.same(gaveUp, [])
})

t.test('threads: prepared, then stopped → never configured; prepared, then started → configured in order', async t => {
  const configured: string[] = []
  const named = (name: string): ThreadSpec => {
    const spec = thread(name)
    return {
      ...spec,
      configure: life => {
        configured.push(`${name} ${life}`)
        return spec.configure(life)
      }
    }
  }
  const { threads, ends } = group([named('one'), named('two')])
  threads.prepare()
  await threads.stop()
  t.same(configured, [])
  t.same(
    threads.threads().map(({ state }) => state),
    ['stopped', 'stopped']
  )
  threads.prepare()
  await threads.start()
  t.throws(() => threads.prepare(), /are already running/)
  t.same(configured, ['one 2', 'two 2'])
  t.equal(await threads.thread('two')!.command('echo', 'here'), 'here')
  await threads.stop()
  t.same(ends, [], 'stopped threads are not replaced')
})

t.test('threads: a module that runs no program → start() rejects, and says what the module has to call', async t => {
  const { threads } = group([thread('one', { module: new URL('data:text/javascript,') })])
  await rejectsWith(t, threads.start(), { message: 'the thread one did not start', cause: { message: /calls runSystem/ } })
  await threads.stop()
})

t.test('threads: the module of a prepared thread does not load → start() rejects with the cause', async t => {
  const { threads } = group([thread('one', { module: new URL('./fixtures/no-such-thread.js', import.meta.url) })])
  threads.prepare()
  await rejectsWith(t, threads.start(), { message: 'the thread one did not start', cause: { message: /no-such-thread/ } })
  await threads.stop()
})

t.test('threads: the shared log level changes while one runs → it sends the lines of that level from then on', async t => {
  const logLevel = new SharedLogLevel('info')
  const said: string[] = []
  const log: Log = { ...silentLog, debug: (_, text) => void said.push(text), info: (_, text) => void said.push(text) }
  const { threads } = group([thread('one', { logLevel })], {}, { log })
  await threads.start()
  const one = threads.thread('one')!
  await one.command('log', 'first')
  logLevel.set('debug')
  await one.command('log', 'second')
  await until('the lines arrive', () => said.length === 3)
  t.same(said, ['first', 'second, in detail', 'second'])
  await threads.stop()
})
