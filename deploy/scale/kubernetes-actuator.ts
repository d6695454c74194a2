import { readFileSync } from 'node:fs'
import { request as plainRequest } from 'node:http'
import { request as safeRequest } from 'node:https'
import { join } from 'node:path'
import type { ScaleOrder } from '../../actors/moves/autoscaler-protocol.ts'
import { CollectedBytes } from '../../model/collected-bytes.ts'
import type { Actuator } from './actuator.ts'

export interface KubernetesOptions {
  readonly statefulSet: string
  /** `https://HOST:PORT` of the API server, or `http:` for a proxy on this machine. */
  readonly server: string
  /** Folder with `token`, `ca.crt` and `namespace`, which Kubernetes mounts into each pod. */
  readonly account: string
}

interface Scale {
  readonly spec?: { readonly replicas?: number }
  readonly metadata?: { readonly resourceVersion?: string }
}

const accountDefault = '/var/run/secrets/kubernetes.io/serviceaccount'
const answerMsMax = 10_000
const answerBytesMax = 1024 * 1024
/** A write conflicts whenever the set's status has changed since the read, as it does when a pod ends. */
const attemptsMax = 4

class Conflict extends Error {}

/** @throws {Error} this process is not in a pod */
export function kubernetesOptions(
  environment: Readonly<Record<string, string | undefined>>,
  statefulSet: string
): KubernetesOptions {
  const host = environment['KUBERNETES_SERVICE_HOST']
  if (host === undefined) throw new Error('KUBERNETES_SERVICE_HOST is not set: run this host in a Kubernetes pod')
  const port = environment['KUBERNETES_SERVICE_PORT'] ?? '443'
  return { statefulSet, server: `https://${host.includes(':') ? `[${host}]` : host}:${port}`, account: accountDefault }
}

/**
 * Sets the replicas of a StatefulSet through its `scale` subresource. The token is read each time, because Kubernetes renews it.
 * After a concurrent change, it reads and decides again. The pod's account needs `get` and `update` on
 * `statefulsets/scale`.
 * @see https://kubernetes.io/docs/reference/kubernetes-api/workload-resources/stateful-set-v1/
 */
export function kubernetesActuator(options: () => KubernetesOptions): Actuator {
  return {
    async scale(order: ScaleOrder) {
      const { statefulSet, server, account } = options()
      const file = (name: string): string => readFileSync(join(account, name), 'utf8').trim()
      const namespace = file('namespace')
      const path = `/apis/apps/v1/namespaces/${namespace}/statefulsets/${statefulSet}/scale`
      const ask = (method: 'GET' | 'PUT', body?: object): Promise<Scale> =>
        answerOf(new URL(path, server), method, { token: file('token'), ca: file('ca.crt') }, body)
      for (let attempt = 1; ; attempt++) {
        const now = await ask('GET')
        const replicas = replicasFor(order, statefulSet, now.spec?.replicas ?? 0)
        try {
          if (replicas !== undefined) await ask('PUT', { ...now, spec: { ...now.spec, replicas } })
          return
        } catch (error) {
          if (!(error instanceof Conflict) || attempt === attemptsMax) throw error
        }
      }
    }
  }
}

/**
 * A StatefulSet removes its highest pods, perhaps with their volumes. So the number of hosts does not tell how many replicas
 * there should be: they are lowered only if the highest pod is the host that has left. A pod that was lost with its node keeps
 * its number and is never replaced, so it is passed over in both directions.
 * @returns undefined if nothing is left to do
 * @throws {Error} no number of replicas carries out the order
 */
export function replicasFor(
  { hosts, present, members, lost = [], left }: ScaleOrder,
  set: string,
  replicas: number
): number | undefined {
  const ordinalOf = (name: string): number => Number(/(?<=-)\d{1,9}$/.exec(name)?.[0] ?? -1)
  const isPod = (name: string): boolean => name === `${set}-${ordinalOf(name)}`
  // Hosts may have other names than their pods. But if some have their pods' names, the others run elsewhere.
  const ordinals = (members.some(isPod) ? members.filter(isPod) : members).map(ordinalOf)
  const needed = Math.max(-1, ...ordinals) + 1
  const rejoin = (pod: string): string => `delete the volume claim data-${pod} and then the pod, so that it joins as a new host`
  const lostOrdinals = new Set((members.some(isPod) ? lost.filter(isPod) : lost).map(ordinalOf))
  const lostFrom = (first: number): number => [...lostOrdinals].filter(each => each >= first && each < replicas).length
  if (left === '') {
    const wanted = members.some(isPod) ? needed + lostFrom(needed) + hosts - present : hosts + lostFrom(0)
    if (wanted > replicas) return wanted
    const pod = `${set}-${wanted - 1}`
    throw new Error(
      `the pod ${pod} was already requested, but has not joined: if its host left the cluster earlier, ${rejoin(pod)}`
    )
  }
  const ordinal = ordinalOf(left)
  if (ordinal >= replicas || (members.some(isPod) && !isPod(left))) return undefined
  if (ordinal < 0 || ordinals.includes(-1))
    throw new Error(
      `cannot determine which pod runs ${left}: reduce the StatefulSet’s replica count manually, and name each host after its pod`
    )
  if (ordinal + lostFrom(ordinal + 1) === replicas - 1 && needed <= ordinal) return ordinal
  if (lost.includes(left)) return undefined
  throw new Error(
    `a StatefulSet can remove only its highest-numbered pod, and ${left} is not that pod: ${rejoin(`${set}-${ordinal}`)}`
  )
}

function answerOf(url: URL, method: string, { token, ca }: { token: string; ca: string }, body?: object): Promise<Scale> {
  const sent = body === undefined ? undefined : Buffer.from(JSON.stringify(body))
  return new Promise((resolve, reject) => {
    const call = (url.protocol === 'http:' ? plainRequest : safeRequest)(
      url,
      {
        method,
        ca,
        headers: {
          authorization: `Bearer ${token}`,
          accept: 'application/json',
          ...(sent === undefined ? {} : { 'content-type': 'application/json', 'content-length': sent.length })
        },
        signal: AbortSignal.timeout(answerMsMax)
      },
      response => {
        const answer = new CollectedBytes(answerBytesMax)
        response.on('data', (chunk: Buffer) => {
          if (!answer.add(chunk)) response.destroy(new Error(`Kubernetes answered with more than ${answerBytesMax} bytes`))
        })
        response.once('error', reject)
        response.once('end', () => {
          const text = answer.bytes.toString()
          const status = response.statusCode ?? 0
          const Refusal = status === 409 ? Conflict : Error
          if (status < 200 || status > 299)
            return reject(new Refusal(`Kubernetes answered ${method} ${url.pathname} with ${status}: ${reasonOf(text)}`))
          try {
            resolve(JSON.parse(text) as Scale)
          } catch {
            reject(new Error(`Kubernetes answered ${method} ${url.pathname} with invalid JSON`))
          }
        })
      }
    )
    call.once('error', error => reject(new Error(`Kubernetes cannot be reached at ${url.origin}: ${error.message}`)))
    call.end(sent)
  })
}

function reasonOf(text: string): string {
  try {
    const { message } = JSON.parse(text) as { message?: unknown }
    return typeof message === 'string' ? message.slice(0, 500) : 'no reason given'
  } catch {
    return 'no reason given'
  }
}
