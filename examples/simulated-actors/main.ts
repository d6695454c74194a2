import { actor, addressOf, type Behaviour, type Ref, refTo, supervisor, threadAddressOf } from '../../runtime/index.ts'
import { Simulation } from '../../simulation/index.ts'

type LibraryMessage = { kind: 'borrow'; book: string; replyTo: Ref<ReaderMessage> }
type ReaderMessage = { kind: 'lent'; book: string } | { kind: 'ask again' }

const library: Behaviour<{ lent: number }, LibraryMessage> = {
  kind: 'library',
  start: () => ({ lent: 0 }),
  receive(state, { book, replyTo }, context) {
    state.lent += 1
    context.send(replyTo, { kind: 'lent', book })
  }
}

/** Asks until it gets an answer, since this network loses half of all messages. */
const reader: Behaviour<{ asked: number; read: string[] }, ReaderMessage, string[]> = {
  kind: 'reader',
  start(read, context) {
    context.after(0, { kind: 'ask again' })
    return { asked: 0, read }
  },
  receive(state, message, context) {
    if (message.kind === 'lent') {
      if (state.read.length === 0) state.read.push(`${message.book}, asked for ${state.asked} times`)
    } else if (state.read.length === 0) {
      state.asked += 1
      const to = refTo<LibraryMessage>(addressOf(threadAddressOf('town', 'main'), 'library'))
      context.send<LibraryMessage>(to, { kind: 'borrow', book: 'Momo', replyTo: context.replyRef(0) })
      context.after(1_000, { kind: 'ask again' })
    }
  }
}

/** The same seed always gives the same result. */
export function simulate(seed: number): { read: string[]; atMs: number; traceHash: string } {
  const world = new Simulation({ seed, weather: { delayMinMs: 5, delayMaxMs: 50, loss: 0.5 } })
  const read: string[] = []
  const town = world.host('town')
  town.thread('main', { tree: supervisor('root', [actor('library', library)]) })
  world.host('village').thread('main', { tree: supervisor('root', [actor('reader', reader, { args: read })]) })
  world.at(100, () => town.pause())
  world.at(2_500, () => town.resume())
  world.runUntil(() => read.length > 0, 3_600_000)
  return { read, atMs: world.clock.now(), traceHash: world.traceHash }
}

for (const seed of [1, 2, 3]) {
  const { read, atMs, traceHash } = simulate(seed)
  console.log(`seed ${seed}: ${read[0]}; ${atMs} ms later, trace ${traceHash}`)
}
