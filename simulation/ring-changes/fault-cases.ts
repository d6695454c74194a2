import { subsetsOf } from '../ring-watch.ts'
import { changeKinds } from './change-kinds.ts'
import { blowKinds, type FaultCase, type Side, stepsOf } from './fault-run.ts'

/**
 * Lists the cases of a scope, always in the same order.
 * @param scope `all`; `small`: only the leader is struck, as it ends the change or, without a split, at any of its steps; or the
 * beginning of the cases' names, up to a slash
 */
export function* faultCasesOf(scope: string): Generator<FaultCase> {
  for (const kind of Object.keys(changeKinds)) {
    if (scope === 'all' || scope === 'small') yield* casesOf(kind, scope === 'small')
    else if (scope.split('/')[0] === kind)
      for (const each of casesOf(kind, false)) if (`${nameOf(each)}/`.startsWith(`${scope}/`)) yield each
  }
}

/** Such as `remove/7/h3,h4/wipe-h4-rest/back-rest`. */
export function nameOf({ kind, step, cut, blow, back }: FaultCase): string {
  const struck = blow === undefined ? 'none' : `${blow.kind}-${blow.host}-${blow.side}`
  const fate = changeKinds[kind]!.absent === undefined ? [] : [back === undefined ? 'gone' : `back-${back}`]
  return [kind, step, cut.join() || 'whole', struck, ...fate].join('/')
}

function* casesOf(kind: string, isSmall: boolean): Generator<FaultCase> {
  const { leader, absent } = changeKinds[kind]!
  const { steps, hosts } = stepsOf(changeKinds[kind]!)
  const promised = steps.findIndex(({ host, isPromised }) => host === leader && isPromised)
  const end = steps.findIndex(({ host }, at) => host === leader && at > promised)
  // The first host stays with the rest, so that each split comes once.
  for (const cut of subsetsOf(hosts.slice(1))) {
    const sides: Side[] = cut.length === 0 ? ['rest'] : ['rest', 'cut']
    const blows = blowKinds.flatMap(kind =>
      (isSmall ? [leader] : hosts).flatMap(host => (kind === 'heal' ? sides.slice(0, 1) : sides).map(side => ({ kind, host, side })))
    )
    for (const [at, { host }] of steps.entries()) {
      if (isSmall && (cut.length === 0 ? host !== leader : at !== end)) continue
      for (const blow of [undefined, ...blows])
        for (const back of [undefined, ...(absent === undefined ? [] : sides)]) yield { kind, step: at + 1, cut, blow, back }
    }
  }
}
