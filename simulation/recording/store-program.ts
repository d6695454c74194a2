import { autoscaler } from '../../actors/moves/autoscaler.ts'
import { dataTree, systemTree, workBehaviours } from '../../actors/tree.ts'
import type { CoordinatorArguments } from '../../actors/coordinator/coordinator.ts'
import type { AnyBehaviour } from '../../runtime/actor.ts'
import { actorsIn } from '../../runtime/supervision/supervision.ts'
import type { ReplayedProgram } from './replay.ts'

const behaviours = { ...workBehaviours, scale: autoscaler }

/** The store's actors that can be recorded: those that act only through their context. */
export function storeProgram(): ReplayedProgram {
  const specs = new Map([...actorsIn(dataTree(undefined)), ...actorsIn(systemTree(behaviours))].map(spec => [spec.name, spec]))
  const { vnodeSpec } = specs.get('coordinator')!.args as CoordinatorArguments
  const all: readonly AnyBehaviour[] = [
    ...[...specs.values(), vnodeSpec(0)].map(({ behaviour }) => behaviour),
    ...Object.values(behaviours)
  ]
  const kinds = new Map(all.map(behaviour => [behaviour.kind, behaviour]))
  return {
    behaviour: kind => kinds.get(kind),
    args: name => specs.get(name)?.args
  }
}
