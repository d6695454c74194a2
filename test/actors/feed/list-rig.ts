import type { ListContext } from '../../../actors/vnode/changes/change-list.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { SeededRandom } from '../../../runtime/random.ts'
import { VirtualClock } from '../../../runtime/time/virtual-clock.ts'

/** What lists need of an actor, without a lister to tell. */
export function listContext(clock = new VirtualClock()): ListContext {
  const dice = new SeededRandom(1)
  const now = (): number => clock.now()
  return {
    now,
    recently: now,
    wallMs: () => clock.wallMs(),
    random: () => dice.next(),
    signal() {},
    thread: threadAddressOf('a', 'data-0')
  }
}
