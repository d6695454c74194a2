import type { Ref } from '../../bus/bus.ts'
import type { Fault } from '../../model/fault.ts'
import type { Context } from '../../runtime/actor.ts'

/** The reply to any request that a vnode does not carry out. */
interface Refusal {
  readonly kind: 'failed'
  readonly fault: Fault
}

export function refuse(to: Ref<Refusal>, why: Fault, context: Pick<Context, 'send'>): void {
  context.send<Refusal>(to, { kind: 'failed', fault: why })
}
