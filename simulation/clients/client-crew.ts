import type { AnyBehaviour, SupervisorSpec } from '../../runtime/actor.ts'
import { client, type ClientArguments } from './client.ts'
import type { Simulation } from '../simulation.ts'

/** Starts a client on its own host, or several if its workload lets them act together. */
export function startCrew(simulation: Simulation, args: ClientArguments): void {
  const host = simulation.host(args.name)
  host.thread('client', { tree: treeOf(client, args) })
  for (let lane = 2; lane <= args.workload.lanes; lane++)
    host.thread(`client-${lane}`, { tree: treeOf(client, { ...args, name: `${args.name}-${lane}` }) })
}

/** A single actor, which is not restarted. */
export function treeOf(behaviour: AnyBehaviour, args: unknown): SupervisorSpec {
  return {
    type: 'supervisor',
    name: 'root',
    strategy: 'one-for-one',
    intensity: 0,
    periodMs: 1000,
    children: [{ type: 'actor', name: 'main', behaviour, args }]
  }
}
