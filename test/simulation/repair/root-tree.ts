import type { ActorSpec, SupervisorSpec } from '../../../runtime/actor.ts'

/** A tree of actors that a test runs beside the cluster. The first crash stops it. */
export function rootTree(...children: readonly ActorSpec[]): SupervisorSpec {
  return { type: 'supervisor', name: 'root', strategy: 'one-for-one', intensity: 0, periodMs: 1_000, children }
}
