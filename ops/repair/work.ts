import type { HostView, RingView } from '../../actors/ring/ring-view.ts'
import type { WorkItem, WorkMessage, WorkReply } from '../../actors/repair/work/work-protocol.ts'
import { refTo, addressOf, threadAddressOf } from '../../bus/bus.ts'
import { wireOfAll, wireOfDatacenterRepairs } from '../../model/wire-version.ts'
import { StoreError } from '../../api/requests/errors.ts'
import type { StoreCore, WithoutReplyTo } from '../../api/requests/store-core.ts'

const repairKinds: readonly WorkItem['kind'][] = ['exchange', 'handoff']

/** The repair work of one host. */
export interface HostWork {
  readonly host: string
  /** Whether the host answered. If not, its items are unknown. */
  readonly reached: boolean
  readonly items: readonly WorkItem[]
}

export interface WorkShown {
  readonly hosts: readonly HostWork[]
  /** Only at the start of a repair: the datacenters that this work leaves out, if there are any. */
  readonly other_datacenters?: readonly string[]
}

/** Pending, running and completed repair work of each host. Hosts that do not answer are shown as such. */
export function workOfHosts(core: StoreCore, { hosts }: RingView, timeoutMs: number): Promise<WorkShown> {
  return askKeepers(core, hosts, { kind: 'describe-work' }, timeoutMs)
}

/** Makes each host do all its repair work now. @returns the state of the work when it begins */
export async function beginRepair(core: StoreCore, { hosts, others }: RingView, timeoutMs: number): Promise<WorkShown> {
  // Both sides of an exchange must doubt their trees before it starts.
  await askKeepers(core, hosts, { kind: 'run', kinds: [], doubts: true }, timeoutMs / 2)
  const begun = onlyRepair(await askKeepers(core, hosts, { kind: 'run', kinds: repairKinds }, timeoutMs / 2))
  if (others === undefined || wireOfAll(hosts) < wireOfDatacenterRepairs) return begun
  return { ...begun, other_datacenters: others.map(({ dc }) => dc) }
}

/** The part of the work that `carillon repair` starts. */
export function onlyRepair({ hosts }: WorkShown): WorkShown {
  return { hosts: hosts.map(host => ({ ...host, items: host.items.filter(({ kind }) => repairKinds.includes(kind)) })) }
}

type Question = WithoutReplyTo<Extract<WorkMessage, { kind: 'run' | 'describe-work' }>>

export async function askKeepers(
  core: StoreCore,
  hosts: readonly HostView[],
  question: Question,
  timeoutMs: number
): Promise<WorkShown> {
  // Hosts that seem down are asked as well, since this host may be wrong.
  return { hosts: await Promise.all(hosts.map(({ name }) => askKeeper(core, name, question, timeoutMs))) }
}

async function askKeeper(core: StoreCore, host: string, question: Question, timeoutMs: number): Promise<HostWork> {
  const to = refTo(addressOf(threadAddressOf(host, 'system'), 'work-keeper'))
  try {
    const reply = await core.ask<WorkReply>(to, question, timeoutMs)
    return reply.kind === 'work' ? { host, reached: true, items: reply.items } : { host, reached: false, items: [] }
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return { host, reached: false, items: [] }
  }
}
