import type { ScaleOrder } from '../../actors/moves/autoscaler-protocol.ts'
import type { Actuator } from './actuator.ts'

/** Message from a host to the `carillon dev` that started it. */
export interface ScaleRequest {
  readonly kind: 'scale'
  readonly hosts: number
  /** The zone of each host to start. Hosts up to 0.5.0 leave it out. */
  readonly zones?: readonly string[]
  readonly left: string
}

type Send = (request: ScaleRequest, sent: (error: Error | null) => void) => void

/** @param send sends to the parent process; undefined if there is none that listens */
export function localActuator(send: Send | undefined): Actuator {
  return {
    scale({ hosts, zones = [], left }: ScaleOrder) {
      if (send === undefined)
        return Promise.reject(
          new Error('there is no parent process that can start hosts: use autoscale `local` only with `carillon dev --autoscale`')
        )
      return new Promise((resolve, reject) =>
        send({ kind: 'scale', hosts, zones, left }, error => (error === null ? resolve() : reject(error)))
      )
    }
  }
}

export function isScaleRequest(message: unknown): message is ScaleRequest {
  return (
    typeof message === 'object' &&
    message !== null &&
    (message as { kind?: unknown }).kind === 'scale' &&
    Number.isInteger((message as { hosts?: unknown }).hosts)
  )
}
