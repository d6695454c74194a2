import type { MessagePort } from 'node:worker_threads'
import { refTo, addressOf, type Ref, threadAddressOf } from '../../bus/bus.ts'
import { codecRegistry, type MessageCodec } from '../../bus/codec.ts'
import { NatsBus } from '../../bus/nats/nats-bus.ts'
import { subjectScheme } from '../../bus/subjects/subject.ts'
import type { AnyBehaviour, Behaviour } from '../../runtime/actor.ts'
import { ActorSystem } from '../../runtime/actor-system.ts'
import { MetricRegistry } from '../../runtime/metrics/metrics.ts'
import { PortBus } from '../../runtime/threads/port-bus.ts'
import { systemRandom } from '../../runtime/random.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import { runThread } from '../../runtime/threads/worker-thread.ts'

/** One of two threads that send pings to each other. Its actor answers each ping with another one. */
export interface PairThreadConfig {
  /** Name of this thread's host. `other` names the other thread and its host. */
  readonly host: string
  readonly other: { readonly host: string; readonly thread: string }
  readonly bus:
    | { readonly kind: 'port'; readonly port: MessagePort }
    | { readonly kind: 'nats'; readonly url: string; readonly user: string; readonly password: string }
}

type Ping = { readonly kind: 'ping'; readonly replyTo?: Ref<Ping>; readonly body: Uint8Array }

const pingCodec: MessageCodec<Ping> = {
  tag: 1,
  kind: 'ping',
  write: (message, writer) => writer.bytes(message.body),
  read: reader => ({ kind: 'ping', body: reader.bytes() })
}

const body = Buffer.alloc(100, 7)

const responder: Behaviour<{ handled: number }, Ping> = {
  kind: 'responder',
  start: () => ({ handled: 0 }),
  receive(state, message, context) {
    state.handled += 1
    if (message.replyTo !== undefined)
      context.send(message.replyTo, { kind: 'ping', replyTo: context.replyRef<Ping>(state.handled), body })
  }
}

runThread<PairThreadConfig>(async ({ host, other, bus: busConfig }, seat) => {
  const thread = threadAddressOf(host, seat.name)
  const bus = busConfig.kind === 'port' ? new PortBus(thread, busConfig.port) : await natsBus(busConfig)
  const system = new ActorSystem({
    host,
    thread: seat.name,
    clock: systemClock,
    random: systemRandom(),
    bus,
    resources: undefined,
    log: seat.log,
    metrics: new MetricRegistry(),
    incarnationBase: seat.incarnationBase
  })
  system.start({
    type: 'supervisor',
    name: 'root',
    strategy: 'one-for-one',
    intensity: 0,
    periodMs: 1_000,
    children: [{ type: 'actor', name: 'responder', behaviour: responder as AnyBehaviour }]
  })
  // Wait for the subscription: the other thread may send as soon as both have started.
  if (bus instanceof NatsBus) await bus.ready()
  const self = system.lookup<Ping>('responder')!
  const peer: Ref<Ping> = refTo(addressOf(threadAddressOf(other.host, other.thread), 'responder'))
  return {
    describe: () => system.describe(),
    drain: () => Promise.resolve(),
    async stop() {
      await system.stop()
      await bus.close()
    },
    command(name, argument) {
      if (name === 'figures') return bus.figures()
      if (name !== 'serve') throw new Error(`unknown command ${name}`)
      for (let at = 0; at < Number(argument); at += 1) system.send(peer, { kind: 'ping', replyTo: self, body })
      return undefined
    }
  }

  function natsBus({ url, user, password }: Extract<PairThreadConfig['bus'], { kind: 'nats' }>): Promise<NatsBus> {
    return NatsBus.connect({ servers: url, user, password, scheme: subjectScheme(), thread, codec: codecRegistry([pingCodec]) })
  }
})
