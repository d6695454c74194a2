import type { ScaleOrder } from '../../actors/moves/autoscaler-protocol.ts'
import type { Log } from '../../runtime/log.ts'
import { doorConnection } from '../threads/door-connection.ts'
import type { CommonSettings } from '../threads/thread-settings.ts'
import type { Actuator } from './actuator.ts'
import { kubernetesActuator, kubernetesOptions } from './kubernetes-actuator.ts'
import { localActuator } from './local-actuator.ts'

/** Parts of a NATS connection that are used here. */
export interface EventConnection {
  publish(subject: string, payload: string): void
  flush(): Promise<void>
  close(): Promise<void>
}

/** `<cluster>.event.autoscaler`. The payload is JSON: `{"hosts","present","zones","left","why"}`. */
export function scaleSubject(cluster: string): string {
  return `${cluster}.event.autoscaler`
}

/** Publishes the wanted number of hosts for an external system. Orders are rare, so each opens its own connection. */
function eventActuator(connect: () => Promise<EventConnection>): Actuator {
  return {
    async scale({ cluster, hosts, present, zones = [], left, why }: ScaleOrder) {
      const connection = await connect()
      try {
        connection.publish(scaleSubject(cluster), JSON.stringify({ hosts, present, zones, left, why }))
        await connection.flush()
      } finally {
        await connection.close()
      }
    }
  }
}

/** The system that starts hosts for this cluster, according to its settings. */
export function actuatorOf(settings: CommonSettings, log: Log): Actuator {
  const { autoscale, autoscaleStatefulSet, name } = settings.host
  const actuator = chosen()
  return {
    async scale(order) {
      await actuator.scale(order)
      log.info(
        { by: autoscale, hosts: order.hosts, present: order.present, zones: order.zones, left: order.left },
        `hosts were requested: ${order.why}`
      )
    }
  }

  function chosen(): Actuator {
    switch (autoscale) {
      case 'local':
        return localActuator(
          process.send === undefined ? undefined : (request, sent) => void process.send!(request, undefined, undefined, sent)
        )
      case 'event':
        return eventActuator(() => doorConnection(settings, `${name} autoscaler`))
      case 'kubernetes':
        return kubernetesActuator(() => kubernetesOptions(process.env, autoscaleStatefulSet))
      default:
        return { scale: () => Promise.reject(new Error('autoscale is off on this host: set the same value on every host')) }
    }
  }
}
