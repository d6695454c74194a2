import type { ClientProcess } from '../programs/client-process.ts'
import type { ProgramWorld } from '../programs/program-world.ts'
import { buckets } from './caller.ts'
import type { ProgressWatch } from './progress-watch.ts'
import { promised } from './slow-scenario.ts'

const handlerMsMax = 400
const pauseMsMax = 800

/** A group of consumers, and its writer. Each key is written once. Two servers of the group would both deliver it. */
export class WatchedGroup {
  readonly #world: ProgramWorld
  readonly #watch: ProgressWatch
  /** The consumer whose handler has a key. */
  readonly #holders = new Map<string, string>()
  /** The keys that were handled, each with its context: a put that is sent again may make a second version. */
  readonly #handled = new Set<string>()

  constructor(world: ProgramWorld, watch: ProgressWatch) {
    this.#world = world
    this.#watch = watch
  }

  async keepWriting(writer: ClientProcess, isOver: () => boolean): Promise<void> {
    const bucket = writer.store.bucket(buckets.followed)
    for (let count = 0; !isOver(); count++) {
      const key = `k${count}`
      await this.#watch.call('followed put', () => bucket.put(key, count).then(() => this.#watch.expect(`the change of ${key}`)))
      await writer.pause(writer.dice.next() * pauseMsMax)
    }
  }

  /** Never resolves. */
  async consume(consumer: ClientProcess): Promise<void> {
    await consumer.core.ready()
    for (; ; await consumer.pause(pauseMsMax)) await this.#watch.call('group', () => this.#loop(consumer))
  }

  async #loop(consumer: ClientProcess): Promise<void> {
    const world = this.#world
    const { name, store, dice } = consumer
    const feed = store.bucket<number, string>(buckets.followed).changes({ group: 'copy', start: 'first' })
    for await (const { key, context, repeated } of feed) {
      const holder = this.#holders.get(key)
      world.say(`${name} gets ${key}`)
      if (holder !== undefined) world.report(promised.order, key, `${name} got ${key} while ${holder} had it`)
      if (!repeated && this.#handled.has(`${key} ${context}`))
        world.report(promised.repetition, key, `${name} got ${key} again, without the mark \`repeated\``)
      this.#holders.set(key, name)
      await consumer.pause(dice.next() * handlerMsMax)
      this.#holders.delete(key)
      this.#handled.add(`${key} ${context}`)
      this.#watch.arrived(`the change of ${key}`)
    }
  }
}
