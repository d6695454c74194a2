import type { Message, ThreadAddress, UndeliveredReason } from '../../bus/bus.ts'
import type { ActorSpec, AnyBehaviour, Context } from '../../runtime/actor.ts'
import { RecordedContext } from './recorded-context.ts'
import { RecordedResources } from './recorded-resources.ts'
import type { Recorder } from './recorder.ts'

/**
 * Wraps a behaviour so that its incarnations are recorded from their start. An incarnation that is already running is not
 * recorded, since its state is unknown.
 * @param adapt see `RecordedContext`
 */
export function recordedBehaviour(
  inner: AnyBehaviour,
  recorder: Recorder,
  adapt: (spec: ActorSpec) => ActorSpec = spec => spec
): AnyBehaviour {
  let current: { readonly from: Context; readonly shown: RecordedContext; readonly resources: RecordedResources } | undefined
  const recordedContextOf = (context: Context): RecordedContext | undefined =>
    current?.from === context ? current.shown : undefined
  const outer: AnyBehaviour = {
    ...inner,
    start(args: unknown, context: Context): unknown {
      const { name, thread, incarnation } = context
      const resources = new RecordedResources(recorder, name)
      const shown = new RecordedContext(recorder, context, resources, adapt)
      current = { from: context, shown, resources }
      const head = { what: 'start', kind: inner.kind, thread, incarnation } as const
      return recorder.step(name, head, args, () => {
        resources.tell('resources', context.resources)
        return inner.start(args, shown)
      })
    },
    receive(state: unknown, message: Message, context: Context): unknown {
      const shown = recordedContextOf(context)
      if (shown === undefined) return inner.receive(state, message, context)
      const { name, correlation, deadlineMs, traceparent } = context
      const head = { what: 'receive', correlation, deadlineMs, traceparent } as const
      return recorder.step(name, head, message, () => inner.receive(state, message, shown))
    },
    stop(state: unknown, reason: 'drained' | 'normal' | Error, context: Context): unknown {
      const shown = recordedContextOf(context)
      if (shown === undefined) return inner.stop?.(state, reason, context)
      const isError = reason instanceof Error
      const head = { what: 'stop', reason: isError ? reason.message : reason, isError } as const
      const result = recorder.step(context.name, head, undefined, () => inner.stop?.(state, reason, shown))
      current?.resources.end()
      current = undefined
      return result
    }
  }
  return { ...outer, ...recordedSignals(inner, recorder, recordedContextOf) }
}

/** Wraps the handlers that a behaviour may leave out. */
function recordedSignals(
  inner: AnyBehaviour,
  recorder: Recorder,
  recordedContextOf: (context: Context) => RecordedContext | undefined
): Partial<AnyBehaviour> {
  const { undelivered, unreachable } = inner
  return {
    ...(undelivered !== undefined && {
      undelivered(state: unknown, reason: UndeliveredReason, context: Context): unknown {
        const shown = recordedContextOf(context)
        if (shown === undefined) return undelivered.call(inner, state, reason, context)
        const head = { what: 'undelivered', reason, correlation: context.correlation } as const
        return recorder.step(context.name, head, undefined, () => undelivered.call(inner, state, reason, shown))
      }
    }),
    ...(unreachable !== undefined && {
      unreachable(state: unknown, thread: ThreadAddress, context: Context): unknown {
        const shown = recordedContextOf(context)
        if (shown === undefined) return unreachable.call(inner, state, thread, context)
        return recorder.step(context.name, { what: 'unreachable', thread }, undefined, () =>
          unreachable.call(inner, state, thread, shown)
        )
      }
    })
  }
}
