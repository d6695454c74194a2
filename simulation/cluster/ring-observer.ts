import { refTo, addressOf, type Ref, threadAddressOf } from '../../bus/bus.ts'
import type { RingKeeperMessage } from '../../actors/membership/ring-keeper-protocol.ts'
import { isOutdated, type RingNews } from '../../actors/ring/ring-news.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import type { Behaviour } from '../../runtime/actor.ts'

/** Each host's view of the ring, by host name. */
export type RingViews = Map<string, RingView>

export interface ObserverArguments {
  /** Hosts to ask, evaluated each time. */
  readonly hosts: () => readonly string[]
  readonly views: RingViews
  readonly onView?: (host: string, view: RingView) => void
}

type ObserverMessage = RingNews | { readonly kind: 'ask' }

interface ObserverState {
  readonly args: ObserverArguments
  readonly asked: string[]
}

const askMs = 1_000

/** Asks every host's ring keeper repeatedly. */
export const ringObserver: Behaviour<ObserverState, ObserverMessage, ObserverArguments, undefined> = {
  kind: 'ring-observer',

  start(args, context) {
    context.after(0, { kind: 'ask' })
    return { args, asked: [] }
  },

  receive(state, message, context) {
    if (message.kind === 'ring') {
      const host = state.asked[context.correlation - 1]
      if (host === undefined || isOutdated(message.view, state.args.views.get(host))) return
      state.args.views.set(host, message.view)
      state.args.onView?.(host, message.view)
    } else if (message.kind === 'ask') {
      for (const host of state.args.hosts()) {
        let at = state.asked.indexOf(host)
        if (at < 0) at = state.asked.push(host) - 1
        const to: Ref<RingKeeperMessage> = refTo(addressOf(threadAddressOf(host, 'system'), 'ring-keeper'))
        const have = state.args.views.get(host)?.revision ?? ''
        context.signal(to, { kind: 'subscribe', have, replyTo: context.replyRef<RingNews>(at + 1) })
      }
      context.after(askMs, { kind: 'ask' })
    }
  }
}
