import { EventEmitter } from 'node:events'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { systemClock } from '../../runtime/system-clock.ts'
import { VirtualClock } from '../../runtime/virtual-clock.ts'
import { ask, type Bench, cpuNs } from '../question.ts'
import { ping, type Countdown, startPairs } from './bench-system.ts'

/*
 * `node --expose-gc build/bench/runtime/libraries.js [--ms 100] [--seconds 1] [--json]`
 * Two actors send pings to each other, with this runtime and with other libraries. Those must be installed in the working
 * directory: `npm install --no-save xstate nact`. Rows named `synchronous` are for libraries that deliver within the call that
 * sends. Rows named `event loop` are for libraries that deliver in a later turn.
 */

/** The part of XState 5 that this benchmark uses. @see https://stately.ai/docs/transition-actors */
interface XState {
  createActor(logic: unknown): { start(): void; stop(): void; send(event: { type: string }): void }
  fromTransition(transition: (state: number, event: { type: string }) => number, initial: number): unknown
}

/** The part of nact 7 that this benchmark uses. @see https://nact.xyz */
interface Nact {
  start(): object
  spawn(parent: object, receive: (state: number | undefined, message: object) => number, name: string): object
  dispatch(to: object, message: object): void
  stop(system: object): void
}

const warmUpMs = 300
const secondsDefault = 1

await ask('What does a message between two actors of a thread cost here, and in other actor libraries?', async bench => {
  const xstate = await installed<XState>('xstate')
  const nact = await installed<Nact>('nact')
  eventEmitter(bench)
  carillonSynchronous(bench)
  if (xstate !== undefined) xstateSynchronous(bench, xstate)
  for (const inFlight of [1, 100]) {
    await carillonOnLoop(bench, inFlight)
    if (nact !== undefined) await nactOnLoop(bench, nact, inFlight)
  }
})

/** Loads a package from the working directory. If it is not installed, prints how to install it and returns undefined. */
async function installed<L>(name: string): Promise<L | undefined> {
  let path: string
  try {
    path = createRequire(join(process.cwd(), 'bench.js')).resolve(name)
  } catch {
    process.stderr.write(`skipped ${name}, which is not installed: run npm install --no-save ${name}\n`)
    return undefined
  }
  return (await import(pathToFileURL(path).href)) as L
}

/** The lower limit for comparison: a plain call per message, without mailboxes or actors. */
function eventEmitter(bench: Bench): void {
  const actors = [new EventEmitter(), new EventEmitter()] as const
  let handled = 0
  for (const actor of actors) actor.on('ping', () => (handled += 1))
  bench.measure('synchronous: EventEmitter, without a reply', operations => {
    for (let at = 0; at < operations; at++) actors[at & 1]!.emit('ping', ping)
  })
  if (handled === 0) throw new Error('no message was handled')
}

function carillonSynchronous(bench: Bench): void {
  const clock = new VirtualClock()
  const { system, countdown, actors } = startPairs(clock, 1)
  bench.measure('synchronous: carillon/runtime', operations => {
    countdown.left = operations
    system.send(actors[0]!, ping)
    clock.advance(1)
    if (countdown.left > 0) throw new Error(`${countdown.left} messages were not handled`)
  })
}

function xstateSynchronous(bench: Bench, { createActor, fromTransition }: XState): void {
  const countdown: Countdown = { left: 0 }
  const actors: ReturnType<XState['createActor']>[] = []
  const event = { type: 'ping' }
  for (const other of [1, 0]) {
    const receive = (state: number): number => {
      if (countdown.left > 0) {
        countdown.left -= 1
        actors[other]!.send(event)
      }
      return state + 1
    }
    actors.push(createActor(fromTransition(receive, 0)))
  }
  for (const actor of actors) actor.start()
  bench.measure('synchronous: xstate, transition actors', operations => {
    countdown.left = operations
    actors[0]!.send(event)
    if (countdown.left > 0) throw new Error(`${countdown.left} messages were not handled`)
  })
  for (const actor of actors) actor.stop()
}

async function carillonOnLoop(bench: Bench, inFlight: number): Promise<void> {
  const { system, countdown, actors } = startPairs(systemClock, 1)
  countdown.left = Number.POSITIVE_INFINITY
  for (let each = 0; each < inFlight; each++) system.send(actors[0]!, ping)
  const handled = (): number => system.describe().children.reduce((sum, { mailbox }) => sum + mailbox.handled, 0)
  await onLoop(bench, `event loop, ${inFlight} in flight: carillon/runtime`, handled)
  await system.stop()
}

async function nactOnLoop(bench: Bench, { start, spawn, dispatch, stop }: Nact, inFlight: number): Promise<void> {
  const system = start()
  const actors: object[] = []
  let handled = 0
  for (const other of [1, 0]) {
    const receive = (state: number | undefined): number => {
      handled += 1
      dispatch(actors[other]!, ping)
      return (state ?? 0) + 1
    }
    actors.push(spawn(system, receive, `p${other}`))
  }
  for (let each = 0; each < inFlight; each++) dispatch(actors[0]!, ping)
  await onLoop(bench, `event loop, ${inFlight} in flight: nact`, () => handled)
  stop(system)
}

/** Measures CPU per handled message over a period of time. */
async function onLoop(bench: Bench, what: string, handled: () => number): Promise<void> {
  await wait(warmUpMs)
  const [before, used] = [handled(), cpuNs()]
  await wait(bench.option('seconds', secondsDefault) * 1_000)
  const operations = handled() - before
  if (operations === 0) throw new Error(`${what}: no message was handled`)
  bench.row({ what, cpu_ns: (cpuNs() - used) / operations, operations })
}
