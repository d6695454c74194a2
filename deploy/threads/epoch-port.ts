import type { MessagePort } from 'node:worker_threads'
import type { Log } from '../../runtime/log.ts'
import { systemClock } from '../../runtime/time/system-clock.ts'
import type { DotClockOptions, Epoch } from '../../storage/dot-clock.ts'
import type { HostIdentity } from '../../storage/directory/host-identity.ts'
import type { GapCause } from '../../storage/record-store.ts'

const retryMs = 1_000
/** Pause between two epochs of a thread, so that losses in quick succession cost a single epoch. */
const spacingMs = 2_000

type EpochAnswer = { readonly epoch: Epoch } | { readonly error: string }

/** The main thread's side: gives a running data thread another epoch on request, and saves the counters that it reports. */
export function serveEpochs(port: MessagePort, index: number, identity: HostIdentity, log: Log): void {
  const thread = `data-${index}`
  const answer = (): EpochAnswer => {
    try {
      return { epoch: identity.takeEpoch(index) }
    } catch (error) {
      return { error: error instanceof Error ? error.message : String(error) }
    }
  }
  port.on('message', (request: 'take' | Epoch) => {
    if (request === 'take') return port.postMessage(answer())
    try {
      identity.reserve(request)
    } catch (error) {
      log.warn({ thread, error: String(error) }, 'the write counter of an epoch cannot be saved: retrying later')
    }
  })
  port.unref()
}

/** What the system thread tells the main thread: see `EpochsPort.settle`. */
export const epochsSettled = 'epochs-settled'

export function settleEpochs(identity: HostIdentity, log: Log): void {
  try {
    identity.settle()
    log.info({}, 'all owners have the writes of earlier runs, so their epochs can be used again')
  } catch (error) {
    log.warn(
      { error: String(error) },
      'the list of reusable epochs cannot be saved: they will be checked again after the next start'
    )
  }
}

/** The data thread's side: the `renew` of its `CountingDotClock`. It retries until it gets an epoch. */
export function epochSource(port: MessagePort, log: Log): DotClockOptions['renew'] {
  let waiting: ((epoch: Epoch) => GapCause) | undefined
  let isErrorLogged = false
  let takenMs = Number.NEGATIVE_INFINITY
  port.on('message', (answer: EpochAnswer) => {
    if ('epoch' in answer) {
      const take = waiting
      waiting = undefined
      isErrorLogged = false
      takenMs = systemClock.now()
      if (take !== undefined) logNewEpoch(log, answer.epoch, take(answer.epoch))
      return
    }
    if (!isErrorLogged)
      log.error(
        { error: answer.error },
        'a new epoch cannot be saved: writes continue, but their contexts are larger until this succeeds'
      )
    isErrorLogged = true
    setTimeout(() => port.postMessage('take'), retryMs).unref()
  })
  port.unref()
  return take => {
    waiting = take
    const waitMs = takenMs + spacingMs - systemClock.now()
    if (waitMs <= 0) port.postMessage('take')
    else setTimeout(() => port.postMessage('take'), waitMs).unref()
  }
}

function logNewEpoch(log: Log, { vnode }: Epoch, cause: GapCause): void {
  if (cause === 'moved') log.debug({ vnode }, 'a data thread begins a new epoch, because partitions have moved to other hosts')
  else
    log.warn(
      { vnode },
      'a data thread begins a new epoch, because this host has lost its copy of a write from the previous epoch'
    )
}
