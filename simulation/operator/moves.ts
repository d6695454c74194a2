import { highestN } from '../../actors/ring/bucket-table.ts'
import type { AdminRequest } from '../../ops/operations.ts'
import { type Move, pick } from './act.ts'
import { without } from './expected.ts'
import { addNewcomer, growTo, loseMachines } from './host-acts.ts'
import type { Operator } from './operator.ts'

/** The bucket that holds most of the data while disks are nearly full. */
export const ballast = 'ballast'
const higherN = 4

/** A change that moves data, ready to be ordered. Its calls throw a `StoreError` if they are refused. */
export interface ReadyMove {
  readonly text: string
  /** The hosts that it brings in. They do not run yet. */
  readonly newcomers: readonly string[]
  /** The newcomer that replaces a dead host, and so may pass its mark. */
  readonly needed?: string | undefined
  /** Undefined if the newcomers join by themselves as they start. */
  readonly begin?: (ignoresRoom: boolean) => Promise<unknown>
  /** Undefined if there is no command for that. */
  readonly takeBack?: () => Promise<unknown>
}

/** Adds hosts until the move is possible, and moves data. */
export async function growFor(operator: Operator, move: Move): Promise<void> {
  const { view, table } = await operator.site.describe(operator.anyHost())
  const needed = highestN(table, view.replicas)
  const hosts = { leave: needed + 1, remove: needed + 1, weight: view.replicas + 1, n: higherN, join: 3, replace: 3 }
  await growTo(operator, hosts[move])
}

/** @param at the host that takes the commands, and stays */
export function prepareMove(operator: Operator, move: Move, at: string): Promise<ReadyMove> {
  return preparations[move](operator, at, pick(without(operator.site.hosts, [at]), operator.dice))
}

type Preparation = (operator: Operator, at: string, host: string) => Promise<ReadyMove>

const preparations: Readonly<Record<Move, Preparation>> = Object.freeze({
  async leave(operator, at, host) {
    const text = `leave ${host}`
    if (operator.chance(0.5)) return { text, newcomers: [], ...planned(operator, at, [{ change: 'leave', host }]) }
    return { text: `${text} --now`, newcomers: [], ...unplanned(operator, at, 'leave', host) }
  },
  async remove(operator, at, host) {
    await loseMachines(operator, at, [host])
    return { text: `remove ${host}`, newcomers: [], ...unplanned(operator, at, 'remove', host) }
  },
  async join(operator, at) {
    const asksFirst = operator.chance(0.5) || operator.site.doNewcomersWait
    const count = pick(operator.site.hosts.length > 5 ? [1] : [1, 2, 3], operator.dice)
    const newcomers = Array.from({ length: count }, () => addNewcomer(operator, { asksFirst }))
    const joins = newcomers.map(host => ({ change: 'join', host }) as const)
    return { text: `join ${newcomers.join(' ')}`, newcomers, ...(asksFirst && planned(operator, at, joins)) }
  },
  async replace(operator, at, replaces) {
    const host = addNewcomer(operator, { asksFirst: true, zone: operator.site.zoneOf(replaces) })
    const { begin, takeBack } = planned(operator, at, [{ change: 'replace', host, replaces }])
    const isDead = operator.chance(0.3)
    if (isDead) await loseMachines(operator, at, [replaces])
    return { text: `replace ${replaces} ${host}`, newcomers: [host], needed: isDead ? host : undefined, begin, takeBack }
  },
  async weight(operator, at, host) {
    const { view } = await operator.site.describe(at)
    const present = view.hosts.find(({ name }) => name === host)!.weight
    const weight = pick(without([0.5, 1, 2], [present]), operator.dice)
    return { text: `weight ${host} ${weight}`, newcomers: [], ...planned(operator, at, [{ change: 'weight', host, weight }]) }
  },
  n: async (operator, at) => ({
    text: `bucket set ${ballast} n=${higherN}`,
    newcomers: [],
    begin: ignoresRoom => operator.configureAt(at, ballast, { n: higherN }, ignoresRoom),
    takeBack: () => operator.configureAt(at, ballast, { n: null })
  })
})

function planned({ site }: Operator, at: string, changes: readonly AdminRequest<'plan.stage'>[]) {
  let isAborted = false
  /** An abort leaves the newcomers that are in the ring already. */
  const remaining = async (): Promise<typeof changes> => {
    const { view } = await site.describe(at)
    const members = view.hosts.filter(({ standing }) => standing !== 'joining').map(({ name }) => name)
    return changes.filter(({ change, host }) => change !== 'join' || !members.includes(host))
  }
  return {
    async begin(ignoresRoom: boolean): Promise<unknown> {
      for (const change of isAborted ? await remaining() : changes) await site.admin(at, 'plan.stage', change)
      return site.admin(at, 'plan.commit', { ignore_room: ignoresRoom })
    },
    takeBack(): Promise<unknown> {
      isAborted = true
      return site.admin(at, 'plan.abort', {})
    }
  }
}

function unplanned({ site }: Operator, at: string, change: 'leave' | 'remove', host: string) {
  return {
    begin: (ignoresRoom: boolean) => site.admin(at, change, { host, ignore_room: ignoresRoom }),
    takeBack: () => site.admin(at, change, { host, order: 'give-up' })
  }
}
