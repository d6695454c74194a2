import type { ChangeOrder } from '../../actors/membership/gossip-protocol.ts'
import { limits } from '../../model/limits.ts'
import { badRequest } from '../../api/requests/errors.ts'
import type { Admin } from '../admin.ts'
import { operation, type Route, route } from '../operation.ts'
import { ignoreRoom, type Parameter, parameter } from '../parameter.ts'
import { textOf } from '../../api/request-members.ts'
import { json, schema } from '../schema.ts'
import type { Outlook, PlanBrief, PlanShown } from './plan.ts'

const { any, text, texts, whole, number, choice, object, orNull } = schema

const planReply = (status?: number) => json('Plan, or null', { plan: any() }, status)
const errors = [400, 404]
const changes = ['join', 'leave', 'replace', 'weight'] as const
const orders = ['begin', 'give-up', 'tell'] as const

function planOrder(what: 'pause' | 'resume' | 'abort', summary: string, ...routes: readonly Route[]) {
  return operation({
    summary,
    route: `POST /api/v1/plan/${what}`,
    right: 'operator',
    effect: 'changes',
    reply: planReply(),
    errors,
    handle: async admin => ({ plan: await admin.plans.order({ what }) }),
    routes
  })
}

const changeOrder: Parameter<ChangeOrder | undefined, ChangeOrder> = {
  schema: choice(orders),
  read(members, name) {
    const order = textOf(members, name) ?? 'begin'
    const known = orders.find(each => each === order)
    if (known === undefined) throw badRequest(`"order" is ${JSON.stringify(order.slice(0, 64))}: expected ${orders.join(', ')}`)
    return known
  }
}

const leaveParameters = { ignore_room: ignoreRoom }
const removalParameters = {
  ...leaveParameters,
  accept_loss: parameter.flag('Remove the host even if writes may be lost, or fewer hosts remain than a bucket has replicas')
}

/** A change of one host without a plan. Over HTTP the method is the order. */
function hostChange(change: 'leave' | 'remove', path: string, summary: string, summaries: Readonly<Record<ChangeOrder, string>>) {
  const host = parameter.requiredText('Name of the host')
  // A leave loses nothing, and so has no such parameter.
  const confirmation = (change === 'remove' ? removalParameters : leaveParameters) as typeof removalParameters
  const carryOut = (admin: Admin, name: string, order: ChangeOrder, ignoresRoom: boolean, acceptsLoss: boolean) =>
    change === 'leave' ? admin.leave(name, order, ignoresRoom) : admin.remove(name, order, acceptsLoss, ignoresRoom)
  const routeOf = (method: 'POST' | 'DELETE' | 'GET', order: ChangeOrder, description: string, status?: number) =>
    route({
      route: `${method} /api/v1/hosts/:host/${path}`,
      summary: summaries[order],
      ...(change === 'remove' && { notes: 'If the removal may lose writes, the reply also has a `warning`.' }),
      parameters: { host, ...((order === 'begin' ? confirmation : {}) as typeof confirmation) },
      reply: json(description, { host: text(), stands: text(), waits_for: texts() }, status),
      errors: order === 'begin' ? [...errors, 507] : errors,
      handle: (admin, values) => carryOut(admin, values.host, order, values.ignore_room, values.accept_loss)
    })
  return operation({
    summary: `${summary}, without a plan (\`order\` is begin, give-up or tell)`,
    right: 'operator',
    effect: ({ order }) => (order === 'tell' ? 'reads' : 'changes'),
    parameters: { host, order: changeOrder, ...confirmation },
    handle: (admin, values) => carryOut(admin, values.host, values.order, values.ignore_room, values.accept_loss),
    routes: [
      routeOf('POST', 'begin', 'Started', 202),
      routeOf('DELETE', 'give-up', 'Cancelled'),
      routeOf('GET', 'tell', 'Current state')
    ]
  })
}

export const planOperations = {
  plan: operation({
    summary: 'The staged or running plan, and its effect',
    right: 'reader',
    effect: 'reads',
    parameters: { brief: parameter.flag() },
    handle: (admin, { brief }): Promise<Outlook<PlanBrief | PlanShown>> => (brief ? admin.plans.brief() : admin.plans.shown()),
    routes: [
      route({
        route: 'GET /api/v1/plan',
        notes:
          'A `quorum_margin` below 0 means that some keys are temporarily unavailable. Bytes are estimated unless `bytes_are_exact`. If the cluster has something to heal, or healing is postponed, the reply also has `healing`. For a minute after the end of a plan, `ended` lists its changes.',
        reply: planReply(),
        errors,
        handle: admin => admin.plans.shown()
      })
    ]
  }),
  'plan.stage': operation({
    summary: 'Stage a change: {"change","host","replaces"?,"weight"?}',
    notes: 'An impossible plan is refused with 400, an unknown host with 404.',
    route: 'POST /api/v1/plan',
    right: 'operator',
    effect: 'changes',
    checksMembers: true,
    parameters: {
      change: parameter.requiredJson<(typeof changes)[number]>(choice(changes)),
      host: parameter.requiredJson<string>(text('Name of the host that changes')),
      replaces: parameter.json<string>(text('For replace: the host to be replaced')),
      weight: parameter.json<number>({
        ...number('For weight: the new weight'),
        minimum: limits.weightMin,
        maximum: limits.weightMax
      })
    },
    reply: planReply(202),
    errors,
    handle: async (admin, _, { body }) => ({ plan: await admin.plans.stage(body) })
  }),
  'plan.leave': operation({
    summary: 'Stage the leaves of several hosts, which are checked together: {"hosts"}',
    notes:
      'Refused like a single change. With `commit`, also if other changes are staged, or with 507 if there is not enough disk space.',
    route: 'POST /api/v1/plan/leave',
    right: 'operator',
    effect: 'changes',
    parameters: {
      hosts: parameter.requiredJson<readonly string[]>(texts('Names of the hosts')),
      commit: parameter.flag('Begin at once'),
      ignore_room: ignoreRoom
    },
    reply: planReply(202),
    errors: [...errors, 507],
    handle: async (admin, values) => ({
      plan: await admin.plans.leave(values.hosts, values.commit, values.ignore_room)
    })
  }),
  'plan.commit': operation({
    summary: 'Carry out the staged changes in order',
    notes: 'A plan that needs more disk space than is available is refused with 507, and stays staged.',
    route: 'POST /api/v1/plan/commit',
    right: 'operator',
    effect: 'changes',
    parameters: { ignore_room: ignoreRoom },
    reply: planReply(),
    errors: [...errors, 507],
    handle: async (admin, values) => ({ plan: await admin.plans.order({ what: 'commit', ignoresRoom: values.ignore_room }) })
  }),
  'plan.pause': planOrder('pause', 'Pause the plan: no change begins and no data is fetched until it is resumed'),
  'plan.resume': planOrder('resume', 'Resume the paused plan'),
  'plan.abort': planOrder(
    'abort',
    'Drop the staged changes; if the plan is already running, undo those that are not in the ring yet',
    route({
      route: 'DELETE /api/v1/plan',
      summary: 'Same as abort',
      reply: planReply(),
      errors,
      handle: async admin => ({ plan: await admin.plans.order({ what: 'abort' }) })
    })
  ),
  'plan.throttle': operation({
    summary: 'Limit how fast each host fetches data: {"bytes_per_second"}; 0: no limit',
    route: 'POST /api/v1/plan/throttle',
    right: 'operator',
    effect: 'changes',
    parameters: {
      bytes_per_second: parameter.requiredJson<number>({ ...whole('Limit for each host; 0: no limit'), minimum: 0 })
    },
    reply: planReply(),
    errors,
    handle: async (admin, { bytes_per_second: limit }) => ({ plan: await admin.plans.throttle(limit) })
  }),
  'healing.postpone': operation({
    summary: 'Postpone healing for a given time, and abort a healing plan that is in progress',
    route: 'POST /api/v1/healing/postpone',
    right: 'operator',
    effect: 'changes',
    parameters: { for: parameter.requiredText('A time such as 30m or 2h, up to 30d; 0s ends a postponement') },
    reply: json('State of healing, or null', {
      healing: orNull(
        object({
          state: text('waiting, postponed, blocked or under way'),
          host: orNull(text('The host that is down')),
          seconds_left: orNull(whole('Time until the cluster acts')),
          seconds_postponed: whole(),
          detail: text('What it will do, or why it will not')
        })
      )
    }),
    errors: [400],
    handle: async (admin, values) => ({ healing: await admin.plans.postpone(values.for) })
  }),
  leave: hostChange('leave', 'leave', 'Make a host leave', {
    begin: 'Make a host leave: others take over its data, then its process ends',
    'give-up': 'Cancel the departure; possible until the host has given up its place on the ring',
    tell: 'Progress of the departure, and what it waits for'
  }),
  remove: hostChange('remove', 'removal', 'Remove a host that is permanently down', {
    begin: 'Remove a host that is permanently down: others take its place, and it must not be started again',
    'give-up': 'Cancel the removal; possible until the ring has changed',
    tell: 'Progress of the removal, and what it waits for'
  })
}
