import type { Completion } from '../../storage/record-store.ts'
import { listPauseMs, type ResetLists } from './list-protocol.ts'
import type { ListerContext } from './lister-context.ts'

/**
 * A thread's part in giving every feed a gap. If the lists ended one after the other, a running feed would fill the hole of each from
 * the others. So all threads pause first, and none serves a former list once any has a new one.
 */
export class ListReset {
  #pause: { readonly id: string; readonly untilMs: number } | undefined = undefined

  /** Whether requests for notes get no reply. Their senders repeat them. */
  isPaused(context: ListerContext): boolean {
    return this.#pause !== undefined && context.now() < this.#pause.untilMs
  }

  receive({ step, id, replyTo }: ResetLists, context: ListerContext): void {
    const reply = (failure?: string): void => context.send(replyTo, { kind: 'reset-step-taken', failure })
    if (step === 'pause') {
      this.#pause = { id, untilMs: context.now() + listPauseMs }
      return reply()
    }
    if (this.#pause?.id !== id || !this.isPaused(context))
      return reply('the reset was interrupted by a restart, a delay or another reset')
    this.#pause = undefined
    if (step === 'cancel') reply()
    else replaceLists(reply, context)
  }
}

function replaceLists(done: (failure?: string) => void, context: ListerContext): void {
  const { changes } = context.resources.shared
  const buckets = changes.buckets()
  let left = buckets.length
  let failure: string | undefined
  if (left === 0) return done()
  const saved: Completion = {
    settled(why) {
      failure ??= why?.detail
      if (--left === 0) done(failure)
    }
  }
  for (const bucket of buckets) changes.replace(changes.held(bucket)!, saved, context)
  context.log.info({ lists: buckets.length }, 'an operator has reset the feeds: the recorded changes were discarded')
}
