import { type Key, keyOfText, keyText } from '../../model/key.ts'
import { clearing, type Script, scripted } from '../clients/clear-crew.ts'
import { treeOf } from '../clients/client-crew.ts'
import { oneOf } from './dense-scenario.ts'
import type { DenseWorld } from './dense-subject.ts'

export interface Clear {
  readonly prefix: Key
  readonly begunMs: number
  /** Infinity unless it has succeeded. */
  endedMs: number
}

/** A client that clears prefixes while the others write. Most runs have none. */
export class PrefixClears {
  readonly #world: DenseWorld
  readonly #clears: Clear[] = []
  #isBusy = false

  constructor(world: DenseWorld) {
    this.#world = world
  }

  get isBusy(): boolean {
    return this.#isBusy
  }

  /** The clears whose prefix the key has. */
  of(key: Key): readonly Clear[] {
    return this.#clears.filter(({ prefix }) => key.startsWith(prefix))
  }

  begin(): void {
    const { dice, cluster } = this.#world
    const pauseMs = oneOf(dice, [0, 0, 0, 100, 400])
    if (pauseMs > 0) cluster.simulation.host('clearer').thread('client', { tree: treeOf(scripted, () => this.#script(pauseMs)) })
  }

  *#script(pauseMs: number): Script {
    const { dice, cluster, scenario, bucket, say } = this.#world
    const untilMs = cluster.clock.now() + scenario.loadMs
    for (;;) {
      yield 2 * pauseMs * dice.next()
      const begunMs = cluster.clock.now()
      if (begunMs >= untilMs) return
      const prefix = keyOfText(bucket, `k${dice.below(scenario.keys)}-`)
      const clear = { prefix, begunMs, endedMs: Number.POSITIVE_INFINITY }
      this.#clears.push(clear)
      this.#isBusy = true
      const outcome = yield* clearing(prefix, false, () => oneOf(dice, cluster.present).name)
      this.#isBusy = false
      if (typeof outcome === 'number') clear.endedMs = cluster.clock.now()
      say?.(`clear of ${keyText(prefix)} since ${(begunMs / 1000).toFixed(4)}: ${outcome}`)
    }
  }
}
