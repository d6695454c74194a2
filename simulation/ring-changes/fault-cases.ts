import { subsetsOf } from '../checks/ring-watch.ts'
import { changeKinds } from './change-kinds.ts'
import { blowKinds, type FaultCase, savedAfterSplit, type Side, stepsOf } from './fault-run.ts'
import type { Placement } from '../../model/ring/teams.ts'

/**
 * Lists the cases of a scope, always in the same order.
 * @param scope `all`; `small`: only the leader is struck, as it ends the change or, without a split, at any of its steps; kinds,
 * separated by commas; or the beginning of the cases' names, up to a slash
 */
export function* faultCasesOf(scope: string, placement?: Placement): Generator<FaultCase> {
  const kinds = Object.keys(changeKinds)
  const named = scope === 'all' ? kinds : scope.split(',')
  const namesKinds = named.every(name => kinds.includes(name))
  for (const kind of kinds) {
    if (scope === 'small') yield* casesOf(kind, 'leader', placement)
    else if (namesKinds && named.includes(kind)) yield* casesOf(kind, 'distinct', placement)
    else if (scope.split('/')[0] === kind)
      for (const each of casesOf(kind, 'every', placement)) if (`${nameOf(each)}/`.startsWith(`${scope}/`)) yield each
  }
}

/** Such as `remove/7/h3,h4/wipe-h4-rest/back-rest`. */
export function nameOf({ kind, step, cut, blow, back }: FaultCase): string {
  const struck = blow === undefined ? 'none' : `${blow.kind}-${blow.host}-${blow.side}`
  const fate = changeKinds[kind]!.absent === undefined ? [] : [back === undefined ? 'gone' : `back-${back}`]
  return [kind, step, cut.join() || 'whole', struck, ...fate].join('/')
}

/** @param which `distinct`: if a split leaves the same saved states as at an earlier step, the blows are not tried again */
function* casesOf(kind: string, which: 'leader' | 'distinct' | 'every', placement?: Placement): Generator<FaultCase> {
  const isSmall = which === 'leader'
  const { leader, absent, older, struck, staysOff } = changeKinds[kind]!
  const { steps, hosts } = stepsOf(changeKinds[kind]!, placement)
  // The leader may have promised another change before its own.
  const promised = steps.findIndex(({ host, promisesOwn }) => host === leader && promisesOwn)
  const end = steps.findIndex(({ host }, at) => host === leader && at > promised)
  const tested = struck === undefined ? steps : steps.slice(0, end + 1)
  // The first host stays with the rest, so that each split comes once.
  for (const cut of subsetsOf(hosts.slice(1))) {
    const sides: Side[] = cut.length === 0 ? ['rest'] : ['rest', 'cut']
    const blows = (isSmall && struck !== undefined ? (['restart'] as const) : blowKinds).flatMap(kind =>
      (isSmall ? [older ?? leader] : which === 'every' ? hosts : (struck ?? hosts)).flatMap(host =>
        (kind === 'heal' ? sides.slice(0, 1) : sides).map(side => ({ kind, host, side }))
      )
    )
    const tried = new Set<string>()
    for (const [at, { host }] of (which === 'every' ? steps : tested).entries()) {
      if (isSmall && (cut.length === 0 ? host !== leader : at !== end)) continue
      const plain = { kind, placement, step: at + 1, cut, blow: undefined, back: undefined }
      const saved = which === 'distinct' && cut.length > 0 ? savedAfterSplit(plain) : String(at)
      const isNew = !tried.has(saved)
      tried.add(saved)
      if (!isNew) yield plain
      for (const blow of isNew ? [undefined, ...blows] : [])
        for (const back of [undefined, ...(absent === undefined || staysOff ? [] : sides)]) yield { ...plain, blow, back }
    }
  }
}
