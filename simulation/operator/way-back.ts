import { participantsOf, takesPart } from '../../actors/ring/participants.ts'
import type { RingView } from '../../actors/ring/ring-view.ts'
import { StoreError } from '../../api/requests/errors.ts'
import { answered } from '../../ops/host-questions.ts'
import { hintsOnDisk } from '../checks/hint-check.ts'
import { disagreements, resizingBuckets } from '../checks/replica-check.ts'
import { checkRings } from '../checks/ring-check.ts'
import type { RingViews } from '../cluster/ring-observer.ts'
import type { Site } from './site.ts'

/** The operator has done all that the manual and the cluster's answers say, and the cluster still does not serve. */
export class DeadEnd extends Error {
  override readonly name = 'DeadEnd'
}

interface Obstacle {
  readonly text: string
  /** Whether the ring has settled, so that only replicas have to catch up. */
  readonly isSettled: boolean
}

const pollMs = 1_000
export const patienceMs = 180_000
/** The operator asks what a change waits for after this many polls. */
const pollsPerQuestion = 10
const namedRemoval = /carillon remove (h\d+)( --accept-loss)?/g

/** Repeats an idempotent call, as its errors tell an operator to. @throws {DeadEnd} */
export async function insist<T>(site: Site, what: string, call: () => Promise<T>): Promise<T> {
  for (const endMs = site.clock.now() + patienceMs; ; site.wait(pollMs)) {
    try {
      return await call()
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      if (site.clock.now() >= endMs) throw new DeadEnd(`${what} still fails after ${patienceMs / 1000} s: ${error.message}`)
    }
  }
}

/** Gives commands about dead hosts, and then only those that the answers name. */
export class WayBack {
  readonly #site: Site
  readonly #say: (text: string) => void
  /** Refusals and reasons for waiting, since the operator last acted on them. */
  #answers: string[] = []

  constructor(site: Site, say: (text: string) => void) {
    this.#site = site
    this.#say = say
  }

  async command(text: string, call: () => Promise<unknown>): Promise<void> {
    this.#say(`carillon ${text}`)
    try {
      await call()
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      this.#say(`refused: ${error.message}`)
      this.#answers.push(error.message)
    }
  }

  remove(at: string, host: string, acceptsLoss = false): Promise<void> {
    const request = { host, ...(acceptsLoss && { accept_loss: true }) }
    return this.command(`remove ${host}${acceptsLoss ? ' --accept-loss' : ''}`, () => this.#site.admin(at, 'remove', request))
  }

  /** Waits until all hosts are up, the lost ones have left the ring, and all replicas are equal. @throws {DeadEnd} */
  async awaitService(): Promise<void> {
    const site = this.#site
    const endMs = site.clock.now() + patienceMs
    for (let polls = 1; ; polls++) {
      const obstacle = await this.obstacle()
      if (obstacle === undefined) return
      if (site.clock.now() >= endMs) throw new DeadEnd(`no command is left to try after ${patienceMs / 1000} s: ${obstacle.text}`)
      const [at = ''] = site.running
      if (polls % pollsPerQuestion === 0) await this.#askWhy(at)
      const named = new Map([...this.#answers.splice(0).join('\n').matchAll(namedRemoval)].map(words => [words[0], words]))
      for (const [, host = '', flag] of named.values()) if (site.lost.has(host)) await this.remove(at, host, flag !== undefined)
      site.wait(pollMs)
    }
  }

  async #askWhy(at: string): Promise<void> {
    const site = this.#site
    const changes = [...site.lost].map(host => answered(site.admin(at, 'remove', { host, order: 'tell' })))
    const plan = answered(site.admin(at, 'plan', { brief: true })).then(reply => reply?.plan)
    for (const change of await Promise.all([plan, ...changes])) this.#answers.push(...(change?.waits_for ?? []))
  }

  /** @returns what keeps the cluster from full service; undefined if nothing does */
  async obstacle(): Promise<Obstacle | undefined> {
    const site = this.#site
    const views: RingViews = new Map()
    for (const host of site.hosts) {
      const described = await answered(site.describe(host))
      if (described !== undefined) views.set(host, described.view)
    }
    const ofRing = this.#ringObstacle(views)
    const text = ofRing ?? this.#replicaObstacle(views.get(site.hosts[0]!)!)
    return text === undefined ? undefined : { text, isSettled: ofRing === undefined }
  }

  #ringObstacle(views: RingViews): string | undefined {
    const { cluster, hosts, bystanders, lost } = this.#site
    const [wrong] = checkRings(views, hosts)
    if (wrong !== undefined) return wrong
    const view = views.get(hosts[0]!)!
    const waiting = view.hosts.find(host => !takesPart(host) && !bystanders.has(host.name))
    if (waiting !== undefined) return `${waiting.name} still waits for a plan`
    const unsettled = participantsOf(view).find(
      ({ name, uid, state }) => state !== 'up' || lost.has(name) || cluster.machine(name).uid !== uid
    )
    if (unsettled !== undefined) return `${unsettled.name} is still in the ring as ${unsettled.state}`
    return view.moving !== 0 || resizingBuckets(cluster).length > 0 ? 'data is still moving' : undefined
  }

  #replicaObstacle(view: RingView): string | undefined {
    const { cluster, hosts } = this.#site
    if (hosts.some(host => hintsOnDisk(cluster, host) > 0)) return 'hints are not delivered'
    return disagreements(cluster, [view, ...(view.others ?? []).map(other => ({ ...view, ...other }))], view.replicas)[0]?.text
  }
}
