/**
 * Scripts for races between the hosts of a bucket, after the interaction tests of etcd's raft. A script has one command
 * a line, and `#` begins a comment. After each command, 10 ms pass: enough for every vote that no rule keeps from its owner.
 *
 * Requests. The named host decides, whether or not it is the first owner. The reply has to be `written` unless `→` names another:
 * a value, `absent`, or a fault such as `refused key_exists`. `|` separates replies that are all right, and `any` accepts each.
 *
 *     put h1 k a, create h1 k a, touch h1 k, delete h1 k, get h1 k → a      each may have ttl=5s and within=100ms
 *     start put h1 k a        does not wait for the reply
 *     finish h1 → written     waits for the reply to the host's oldest started request
 *
 * Messages. A host may be `*`. A kind is that of the message, or `intent` or `value` for one sort of `vote`.
 *
 *     drop h1→h3 vote         from now on
 *     hold h1→h3 vote         from now on
 *     allow h1→h3 vote        ends these rules; held messages stay held. Also `allow all`
 *     deliver h1→h3 vote      ends these rules, and delivers what they have held. Also `deliver all`
 *
 * Hosts and time. Nothing is repaired or purged without a command.
 *
 *     repair, repair h1       exchanges between all hosts, or between h1 and the hosts after it
 *     purge, start purge      one round for a floor. If the owners differ, it watches their writes for 200 ms
 *     full h1                 its store refuses writes at once
 *     failing h1              its disk fails writes that the store has taken
 *     hanging h1              its disk does not answer
 *     sound h1                ends these three
 *     ahead h1 2s             its clock, from now on
 *     kill h1
 *     wait 30s
 *
 * Checks.
 *
 *     expect k a              each host in turn reads this value, or `absent`
 *     stored h1 k → a intent  the versions on its disk by rising ballot, or `nothing`; `*` for each host
 *     votes h1 → intent value the votes that it has asked for since the last such check; also `confirm` and `value-alone`
 *
 * A script also fails if an actor crashes, a rule meets no message, or a started request is not finished.
 */
import type { Test } from 'tap'
import type { StoreReply, StoreRequest } from '../../../actors/coordinator/coordinator-protocol.ts'
import { hopsMax } from '../../../actors/coordinator/request-route.ts'
import type { Ref } from '../../../bus/bus.ts'
import { limits } from '../../../model/limits.ts'
import { live } from '../../../model/versions/siblings.ts'
import { decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import { plainPut } from '../../../simulation/clients/plain-put.ts'
import { everyMessage, type Pattern } from './message-rules.ts'
import { type Call, RaceCluster, racePeriods, type RaceSetting } from './race-cluster.ts'

const commandMs = 10
const repairMs = 100
const purgeMs = racePeriods.snapshotMs + 50

/** The body of a test that runs a script. */
export function race(script: string, setting: RaceSetting = {}): (t: Test) => Promise<void> {
  return async t => {
    const run = new ScriptRun(new RaceCluster(setting))
    for (const [at, line] of script.trim().split('\n').entries()) {
      try {
        run.perform(line.replace(/#.*/, '').trim())
      } catch (error) {
        throw new Error(`line ${at + 1} of the script, "${line.trim()}": ${(error as Error).message}`, { cause: error })
      }
    }
    t.strictSame(run.leftovers(), [])
  }
}

class ScriptRun {
  readonly #race: RaceCluster
  readonly #started: Call[] = []

  constructor(race: RaceCluster) {
    this.#race = race
  }

  /** @throws {Error} the line is malformed, or what it expects is not so */
  perform(line: string): void {
    if (line === '') return
    const [command = '', expected] = line.split(' → ')
    const [verb = '', ...words] = command.split(/ +/)
    const found = this.#outcomesOf(verb, words)
    if (found === undefined && expected !== undefined) throw new Error(`${verb} has no result`)
    const wanted = verb === 'expect' ? (words[1] ?? '') : (expected ?? 'written')
    if (wanted !== 'any' && found?.some(each => !wanted.split(' | ').includes(each))) throw new Error(`found ${found.join(', ')}`)
    this.#race.wait(commandMs)
  }

  leftovers(): string[] {
    return [
      ...this.#race.cluster.crashes.map(({ actor, error }) => `${actor} has crashed: ${error}`),
      ...this.#race.rules.unused.map(rule => `no message has met the rule ${rule}`),
      ...this.#started.map(({ host }) => `a request to ${host} was not finished`)
    ]
  }

  /** @returns what the command has found, on each host that it names; undefined if it only acts */
  #outcomesOf(verb: string, words: readonly string[]): string[] | undefined {
    const race = this.#race
    const [first = '', second = ''] = words
    switch (verb) {
      case 'put':
      case 'create':
      case 'touch':
      case 'delete':
      case 'get':
        return [this.#finish(this.#call(verb, words))]
      case 'finish': {
        const at = this.#started.findIndex(({ host }) => host === first)
        if (at < 0) throw new Error(`no request to ${first} was started`)
        return [this.#finish(this.#started.splice(at, 1)[0]!)]
      }
      case 'expect':
        return race.hosts.map(host => this.#finish(this.#call('get', [host, first])))
      case 'stored':
        return (first === '*' ? race.hosts : [first]).map(host => listText(race.versionsOn(host, race.keyOf(second))))
      case 'votes':
        return [listText(race.takeVotes(first))]
      default:
        this.#act(verb, words)
        return undefined
    }
  }

  #act(verb: string, words: readonly string[]): void {
    const race = this.#race
    const [first = '', ...others] = words
    switch (verb) {
      case 'start':
        return first === 'purge' ? race.startPurge() : void this.#started.push(this.#call(first, others))
      case 'drop':
      case 'hold':
        return race.rules.add(verb, patternOf(words))
      case 'allow':
        return race.rules.allow(patternOf(words))
      case 'deliver':
        if (race.rules.deliver(patternOf(words)) === 0) throw new Error('no such message is held')
        return
      case 'repair':
        for (const host of words.length === 0 ? race.hosts.slice(0, -1) : words) {
          race.startRepair(host)
          race.wait(repairMs)
        }
        return
      case 'purge':
        race.startPurge()
        return race.wait(purgeMs)
      case 'full':
      case 'failing':
      case 'hanging':
      case 'sound': {
        const slowMs = verb === 'hanging' ? Number.POSITIVE_INFINITY : 0
        return void Object.assign(race.cluster.machine(first).disk, {
          isBusy: verb === 'full',
          failing: verb === 'failing',
          slowMs
        })
      }
      case 'ahead':
        return race.cluster.host(first).skew(msOf(others[0] ?? ''))
      case 'kill':
        return race.cluster.kill(first, false)
      case 'wait':
        return race.wait(msOf(first))
      default:
        throw new Error(`there is no command ${verb}`)
    }
  }

  #finish(call: Call): string {
    return replyText(this.#race.finish(call), this.#race.cluster.clock.wallMs())
  }

  /** Sends a request. */
  #call(verb: string, words: readonly string[]): Call {
    const [host = '', name = '', value = ''] = words.filter(word => !word.includes('='))
    const { ttl = '0s', within, ...unknown } = Object.fromEntries(words.filter(word => word.includes('=')).map(settingOf))
    if (Object.keys(unknown).length > 0) throw new Error('a request takes only ttl and within')
    const key = this.#race.keyOf(name)
    const ttlSeconds = msOf(ttl) / 1_000
    // A request that may not be forwarded again is decided where it arrives.
    const hops = hopsMax
    const requestOf = (replyTo: Ref<StoreReply>): StoreRequest => {
      if (verb === 'get') return { kind: 'get', key, options: {}, hops, replyTo }
      if (verb === 'delete') return { kind: 'delete', key, context: undefined, ifMatch: '', options: {}, hops, replyTo }
      if (verb !== 'put' && verb !== 'create' && verb !== 'touch') throw new Error(`there is no request ${verb}`)
      return { ...plainPut({ key, value: Buffer.from(value), replyTo }), mode: verb, ttlSeconds, hops }
    }
    const withinMs = within === undefined ? limits.requestTimeoutMsDefault : msOf(within)
    const call = { host: this.#race.cluster.machine(host).name, withinMs, requestOf }
    this.#race.start(call)
    return call
  }
}

function settingOf(word: string): [name: string, value: string] {
  const [name = '', value = ''] = word.split('=')
  return [name, value]
}

function patternOf([link = '', kind]: readonly string[]): Pattern {
  if (link === 'all') return everyMessage
  const [from, to] = link.split('→')
  if (from === undefined || to === undefined || kind === undefined) throw new Error('expected all, or FROM→TO KIND')
  return { from, to, kind }
}

function msOf(text: string): number {
  const [, amount, unit] = /^(\d+)(ms|s)$/.exec(text) ?? []
  if (amount === undefined) throw new Error(`expected a time such as 50ms or 2s, not ${text}`)
  return Number(amount) * (unit === 's' ? 1_000 : 1)
}

function listText(words: readonly string[]): string {
  return words.join(' ') || 'nothing'
}

/** A coordinator also returns a value that has expired. Like a door, this leaves it out. */
function replyText(reply: StoreReply | undefined, wallMs: number): string {
  if (reply === undefined) return 'no reply'
  if (reply.kind === 'written') return 'written'
  if (reply.kind === 'refused') return `${reply.fault.outcome ?? 'refused'} ${reply.fault.code}`
  const values = live(decodeSiblingsOrEmpty(reply.siblings), wallMs).map(({ value }) => Buffer.from(value).toString())
  return values.join(' ') || 'absent'
}
