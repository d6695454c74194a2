import { isToken, type Message } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'
import type { ActorSpec, Behaviour, ChildSpec, RestartType, SupervisorSpec } from '../actor.ts'
import { askerName } from '../ask.ts'

/** How long an actor may drain, unless its specification sets it. */
export const shutdownMsDefault = 5_000

/** Maximum depth of nested supervisors. A deeper tree is a cycle or a mistake. */
export const treeDepthMax = 32

const strategies: readonly string[] = ['one-for-one', 'one-for-all', 'rest-for-one'] satisfies SupervisorSpec['strategy'][]
const restartTypes: readonly string[] = ['permanent', 'transient', 'temporary'] satisfies RestartType[]

/** The rules of a supervisor that sets no others. */
export const supervisionDefault = { strategy: 'one-for-one', intensity: 3, periodMs: 5_000 } as const

type ActorSettings = Omit<ActorSpec, 'type' | 'name' | 'behaviour' | 'args'>

/** The last parameter of `actor` and `spawn`. It is required if the behaviour's `start` needs `args`. */
export type ActorOptions<A> = undefined extends A
  ? [options?: ActorSettings & { readonly args?: A }]
  : [options: ActorSettings & { readonly args: A }]

/** The specification of an actor. */
export function actor<S, M extends Message, A = undefined, R = unknown>(
  name: string,
  behaviour: Behaviour<S, M, A, R>,
  ...[options]: ActorOptions<NoInfer<A>>
): ActorSpec {
  return { ...options, type: 'actor', name, behaviour }
}

/** The specification of a supervisor. By default it restarts only the child that failed, at most 3 times in 5 s. */
export function supervisor(
  name: string,
  children: readonly ChildSpec[],
  options: Partial<Omit<SupervisorSpec, 'type' | 'name' | 'children'>> = {}
): SupervisorSpec {
  return { ...supervisionDefault, ...options, type: 'supervisor', name, children }
}

/**
 * Checks a specification before anything is started from it.
 * @param taken whether a name is in use on this thread
 * @throws {RangeError} with the fault and its place in the tree
 */
export function checkSpecification(spec: ChildSpec, taken: (name: string) => boolean = () => false): void {
  check(spec, spec.name, new Set(), taken, 0)
}

export function restartTypeOf(spec: ChildSpec): RestartType {
  return spec.restart ?? 'permanent'
}

/** A specification and all that are below it, in order of start. */
export function specsIn(spec: ChildSpec): ChildSpec[] {
  return spec.type === 'actor' ? [spec] : [spec, ...spec.children.flatMap(specsIn)]
}

export function actorsIn(spec: ChildSpec): ActorSpec[] {
  return specsIn(spec).filter(each => each.type === 'actor')
}

function check(spec: ChildSpec, path: string, names: Set<string>, taken: (name: string) => boolean, depth: number): void {
  if (typeof spec.name !== 'string' || !isToken(spec.name)) {
    refuse(path, `the name ${JSON.stringify(spec.name)} is not valid: use 1 to 64 characters from A-Z a-z 0-9 _ -`)
  }
  if (names.has(spec.name) || taken(spec.name) || spec.name === askerName)
    refuse(path, `the name ${spec.name} is in use on this thread: choose another`)
  names.add(spec.name)
  if (spec.restart !== undefined && !restartTypes.includes(spec.restart)) {
    refuse(path, `restart is ${JSON.stringify(spec.restart)}: use ${restartTypes.join(', ')}`)
  }
  if (spec.type === 'actor') checkActor(spec, path)
  else if (spec.type === 'supervisor') checkSupervisor(spec, path, names, taken, depth)
  else refuse(path, `type is ${JSON.stringify((spec as { type: unknown }).type)}: use actor or supervisor`)
}

function checkActor(spec: ActorSpec, path: string): void {
  const { behaviour, shutdownMs, mailboxMax, repliesMax } = spec
  if (typeof behaviour?.start !== 'function' || typeof behaviour.receive !== 'function' || typeof behaviour.kind !== 'string') {
    refuse(path, 'the behaviour is incomplete: give it kind, start and receive')
  }
  if (shutdownMs !== undefined && !(shutdownMs >= 0)) refuse(path, `shutdownMs is ${shutdownMs}: use 0 or more`)
  if (mailboxMax !== undefined && !(Number.isSafeInteger(mailboxMax) && mailboxMax >= 1)) {
    refuse(path, `mailboxMax is ${mailboxMax}: use a whole number of 1 or more`)
  }
  if (repliesMax !== undefined && !(Number.isSafeInteger(repliesMax) && repliesMax >= 1)) {
    refuse(path, `repliesMax is ${repliesMax}: use a whole number of 1 or more`)
  }
}

function checkSupervisor(
  spec: SupervisorSpec,
  path: string,
  names: Set<string>,
  taken: (name: string) => boolean,
  depth: number
): void {
  const { strategy, intensity, intensityPer = 'supervisor', periodMs, backoff, children } = spec
  if (!strategies.includes(strategy)) {
    refuse(path, `strategy is ${JSON.stringify(strategy)}: use ${strategies.join(', ')}`)
  }
  if (!Number.isSafeInteger(intensity) || intensity < 0)
    refuse(path, `intensity is ${intensity}: use a whole number of 0 or more`)
  if (intensityPer !== 'supervisor' && intensityPer !== 'child')
    refuse(path, `intensityPer is ${JSON.stringify(intensityPer)}: use supervisor or child`)
  if (!(periodMs > 0) || !Number.isFinite(periodMs)) refuse(path, `periodMs is ${periodMs}: use a finite number above 0`)
  if (backoff !== undefined && !(backoff.baseMs >= 0 && backoff.maxMs >= backoff.baseMs && Number.isFinite(backoff.maxMs))) {
    refuse(path, `backoff is from ${backoff.baseMs} to ${backoff.maxMs} ms: use 0 ≤ baseMs ≤ maxMs`)
  }
  if (!Array.isArray(children)) refuse(path, 'children is not a list: use an array of specifications')
  if (children.length > limits.actorsPerThreadMax) {
    refuse(
      path,
      `${children.length} children are over the limit of ${limits.actorsPerThreadMax} actors on a thread: use more threads`
    )
  }
  if (depth >= treeDepthMax) refuse(path, `supervisors are nested more than ${treeDepthMax} deep: use fewer levels`)
  for (const child of children) check(child, `${path}/${child.name}`, names, taken, depth + 1)
}

function refuse(path: string, why: string): never {
  throw new RangeError(`supervision: ${path}: ${why}`)
}
