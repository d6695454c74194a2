import { assert } from '../../../model/assertion.ts'
import { type Fault, isFault } from '../../../model/fault.ts'
import { isMergeable } from '../../../model/mergeable/bucket-type.ts'
import { mutationType } from '../../../model/mergeable/mutation.ts'
import { wireOfSetsAndLocks } from '../../../model/wire-version.ts'
import type { PutRequest } from '../coordinator-protocol.ts'
import type { CoordinatorContext, CoordinatorState, RoutedRequest } from '../coordinator-state.ts'
import { keepTtl } from '../option-table.ts'
import { askedOf, needsOf } from '../request-needs.ts'
import { isConditional } from '../request-route.ts'
import { changeValue, setBasis, writeAfterRead } from './conditional-write.ts'
import { startCount } from './count-batch.ts'
import { countIn } from './count-terms.ts'
import { listPut } from './put-list.ts'
import { put } from './put-operation.ts'
import { plainBasis, type RoutedWrite } from './put-terms.ts'

/**
 * Begins the first attempt of a write without votes: with a read if it needs one, and otherwise in a list if it fits one.
 * @returns why the request is refused; nothing has been done for it then
 */
export function startWrite(state: CoordinatorState, given: RoutedWrite, context: CoordinatorContext): Fault | undefined {
  const { type, writes } = given.route.properties
  assert(type !== 'consistent', 'a consistent key changes only by votes')
  const merges = isMergeable(type)
  if (given.request.kind === 'put' && (merges || given.request.contentType === mutationType)) {
    const count = merges ? undefined : countIn(given, state, context)
    if (count === undefined) return changeValue(state, given as RoutedRequest<PutRequest>, context)
    if (isFault(count)) return count
    startCount(state, given as RoutedRequest<PutRequest>, count, context)
    return undefined
  }
  const routed = writes === 'replace' ? asSet(given) : given
  const basis = routed.request.kind === 'put' && routed.request.mode === 'set' ? setBasis : plainBasis
  if (needsRead(routed, merges, state)) writeAfterRead(state, routed, context)
  else if (!listPut(routed, basis, state, context)) put(state, routed, basis, context)
  return undefined
}

/** For a bucket whose puts without a context replace. */
function asSet(routed: RoutedWrite): RoutedWrite {
  const { request } = routed
  const isBlind = request.kind === 'put' && request.mode === 'put' && (request.context === undefined || request.isContextImplied)
  return isBlind === true ? { ...routed, request: { isSetImplied: true, ...request, mode: 'set' } } : routed
}

function needsRead({ request, route, needs }: RoutedWrite, merges: boolean, state: CoordinatorState): boolean {
  // This host's replica may have missed the write that decides the condition, or that a delete or a touch is meant for.
  if (isConditional(request)) return true
  if (request.kind === 'delete') return merges || request.context === undefined
  if (request.mode === 'touch' || request.ttlSeconds === keepTtl) return true
  if (request.mode !== 'set') return false
  // The acknowledgements of a set take the place of a read, if there are as many, and replicas report what the set has not seen.
  const read = needsOf(askedOf(request, 'read'), route, 'read')
  return 'code' in read || needs.needed < read.needed || state.ring!.wire < wireOfSetsAndLocks
}
