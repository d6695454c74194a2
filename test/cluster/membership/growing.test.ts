// test: soak, alone, seconds 1200
import type { ChildProcess } from 'node:child_process'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import type { Bucket } from '../../../api/client/bucket.ts'
import { connect } from '../../../api/client/client.ts'
import { claimBasePort } from '../../../bench/peers/free-ports.ts'
import { inheritedEnvironment } from '../../../bench/targets/processes.ts'
import { devHosts } from '../../../deploy/dev.ts'
import { endProcess, isRunning, launchHost } from '../../../deploy/host-process.ts'
import { type Key, keyOfText } from '../../../model/key.ts'
import { live } from '../../../model/versions/siblings.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { plainVersions } from '../../../model/versions/value-coding.ts'
import { BackupDirectory } from '../../../ops/backup/backup-directory.ts'
import { recordsOfPart } from '../../../ops/backup/part-records.ts'
import type { ClusterShown } from '../../../ops/cluster/cluster.ts'
import { CarillonProcess } from '../carillon-process.ts'
import { ask, pauseLoad, temporaryDirectory } from '../cluster-rig.ts'
import { processesWith } from '../processes.ts'

const most = Number(process.env['CARILLON_SOAK_HOSTS'] ?? 5)
if (!Number.isInteger(most) || most < 5 || most > 40) throw new RangeError('CARILLON_SOAK_HOSTS is not valid: use 5 to 40')
const fewest = Math.max(3, Math.floor(most / 4))
/** Longer with more hosts, so that one that is only short of CPU stays. */
const healAfterMs = most * 1_000
const stepMsMax = 480_000
const timeoutMs = 20_000
const sayEveryMs = 5_000
const backupPauseMs = 2_000

const say = (text: string): void => void process.stderr.write(`# ${Math.round(performance.now() / 1_000)} s: ${text}\n`)

/** One client that writes new keys, and overwrites and deletes earlier ones. */
class Writer {
  /** What each key may hold: its last acknowledged value, and that of a later request that failed. undefined: nothing. */
  readonly #allowed: (number | undefined)[][] = []
  /** All requests, from when they are sent. */
  readonly #sent: { readonly key: number; readonly value: number | undefined }[] = []
  acknowledged = 0
  failed = 0

  async run(bucket: Bucket<number>, signal: AbortSignal): Promise<void> {
    for (let turn = 0; !signal.aborted; turn++) {
      const earlier = Math.floor(Math.random() * this.#allowed.length)
      // A failed request may still take effect, so its key is left alone.
      const key = turn % 2 === 1 && this.#allowed[earlier]?.length === 1 ? earlier : this.#allowed.push([undefined]) - 1
      const value = turn % 4 === 3 ? undefined : turn
      this.#sent.push({ key, value })
      try {
        await (value === undefined
          ? bucket.delete(`k${key}`, { timeoutMs, sloppy: false })
          : bucket.set(`k${key}`, value, { timeoutMs, sloppy: false }))
        this.#allowed[key] = [value]
        this.acknowledged++
      } catch {
        this.#allowed[key]!.push(value)
        this.failed++
      }
      await pauseLoad()
    }
  }

  /** @returns a function that tells what each of the present keys may have held between now and its call */
  watch(): () => (number | undefined)[][] {
    const allowed = structuredClone(this.#allowed)
    const ended = this.acknowledged + this.failed
    return () => {
      for (const { key, value } of this.#sent.slice(ended)) allowed[key]?.push(value)
      return allowed
    }
  }

  async wrongKeys(bucket: Bucket<number>): Promise<string[]> {
    const wrong: string[] = []
    const keys = this.#allowed.entries()
    const read = async (): Promise<void> => {
      for (const [key, allowed] of keys) {
        const found = (await bucket.get(`k${key}`, { timeoutMs, r: 3 }))?.siblings.map(({ value }) => value) ?? [undefined]
        if (found.some(value => !allowed.includes(value)))
          wrong.push(`k${key} holds ${JSON.stringify(found)}, expected one of ${JSON.stringify(allowed)}`)
      }
    }
    await Promise.all(Array.from({ length: 32 }, read))
    return wrong
  }
}

/** Makes full and incremental backups in turn, and compares each with what was acknowledged before it began. */
class Backups {
  readonly faults: string[] = []
  made = 0
  checkedKeys = 0
  readonly #t: Test
  readonly #writer: Writer
  readonly #servers: readonly string[]
  readonly #directory: BackupDirectory

  constructor(t: Test, writer: Writer, servers: readonly string[]) {
    this.#t = t
    this.#writer = writer
    this.#servers = servers
    this.#directory = new BackupDirectory(temporaryDirectory(t))
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const allowed = this.#writer.watch()
      const flags = ['--servers', this.#servers.join(), ...(this.made++ % 2 === 1 ? ['--incremental'] : [])]
      const command = new CarillonProcess(this.#t, ['backup', this.#directory.path, ...flags])
      const { status } = await command.ended
      say(`${command.out}${command.err}`.trim().replaceAll('\n', '; '))
      if (status === 0) await this.#checkLatest(allowed())
      else this.faults.push(`backup ${this.made} ended with ${status}: ${command.err}`)
      await wait(backupPauseMs)
    }
  }

  async #checkLatest(allowed: readonly (number | undefined)[][]): Promise<void> {
    const cut = await this.#directory.manifest(undefined)
    const held = new Map<Key, (number | undefined)[]>()
    for (const part of cut.parts)
      for await (const { key, record } of recordsOfPart(this.#directory, part, cut.partitions)) {
        const values = plainVersions(live(decodeSiblings(record))).map(({ value }) => Number(Buffer.from(value).toString()))
        if (values.length > 0) held.set(key, values)
      }
    for (const [key, values] of allowed.entries()) {
      const found = held.get(keyOfText('grown', `k${key}`)) ?? [undefined]
      if (found.some(value => !values.includes(value)))
        this.faults.push(`backup ${this.made}: k${key} holds ${JSON.stringify(found)}, expected one of ${JSON.stringify(values)}`)
    }
    this.checkedKeys += allowed.length
  }
}

t.test(
  `I5: 3 hosts under load grow to ${most}, lose one for good, heal, and shrink to ${fewest} → each acknowledged write holds, also in each backup`,
  async t => {
    const data = temporaryDirectory(t)
    const places = devHosts({ hosts: most, data, basePort: await claimBasePort(most) })
    const founders = places.slice(0, 3)
    const processes = new Map<string, ChildProcess>()
    const logFile = join(data, 'hosts.log')
    const output = openSync(logFile, 'a')
    t.teardown(async () => {
      await Promise.all([...processes.values()].map(child => endProcess(child, 'SIGKILL')))
      await until('the nats-servers have ended', () => processesWith(data).length === 0, stepMsMax)
      closeSync(output)
      if (!t.passing()) say(`the end of the hosts' log:\n${readFileSync(logFile, 'utf8').slice(-20_000)}`)
    })

    const writer = new Writer()
    let saidMs = 0
    const untilCluster = (what: string, holds: (cluster: ClusterShown) => boolean): Promise<unknown> =>
      until(
        what,
        async () => {
          const cluster = await ask<ClusterShown>(places[0]!.httpPort, '/api/v1/cluster').catch(() => undefined)
          if (cluster?.hosts === undefined) return false
          if (holds(cluster)) return true
          if (performance.now() > saidMs + sayEveryMs) {
            saidMs = performance.now()
            const states = cluster.hosts.map(({ state }) => state)
            const counts = [...new Set(states)].map(state => `${states.filter(each => each === state).length} ${state}`)
            const load = `${writer.acknowledged} writes, ${writer.failed} failed`
            say([`until ${what}: ${counts.join(', ')}`, load, ...(cluster.plan?.waits_for.slice(0, 1) ?? [])].join('; '))
          }
          // Each check asks every host.
          await wait(1_000)
          return false
        },
        stepMsMax
      )
    const untilUp = async (count: number): Promise<void> => {
      await untilCluster(
        `${count} hosts are up`,
        ({ hosts, plan }) => plan === null && hosts.length === count && hosts.every(({ state }) => state === 'up')
      )
      say(`${count} hosts are up`)
    }
    const launch = async (hosts: typeof places): Promise<void> => {
      for (const place of hosts) {
        const seeds = founders.slice(0, places.indexOf(place)).map(({ routePort }) => `127.0.0.1:${routePort}`)
        const flags = { threads: 1, partitions: 64, 'heal-after-ms': healAfterMs }
        processes.set(place.name, launchHost(place, { join: seeds, flags, environment: inheritedEnvironment(), output }))
      }
      await untilCluster(`${processes.size} hosts have started`, cluster => cluster.hosts.length === processes.size)
    }

    await launch(founders)
    await untilUp(3)
    const servers = [places[0]!, places[2]!].map(({ natsPort }) => `nats://127.0.0.1:${natsPort}`)
    const store = await connect({ servers })
    const stop = new AbortController()
    t.teardown(() => {
      stop.abort()
      return store.close()
    })
    const bucket = store.bucket<number>('grown')
    const load = writer.run(bucket, stop.signal)

    const backups = new Backups(t, writer, servers)
    const backingUp = backups.run(stop.signal)

    await launch(places.slice(3))
    await untilUp(most)

    say('host-2 is killed')
    await endProcess(processes.get('host-2'), 'SIGKILL')
    await untilUp(most - 1)

    const order = async (path: string, body: object, done?: RegExp): Promise<void> => {
      const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
      await until(
        `the plan takes ${path}${request.body}`,
        async () => {
          const response = await fetch(`http://127.0.0.1:${places[0]!.httpPort}/api/v1/plan${path}`, request).catch(
            () => undefined
          )
          const text = (await response?.text()) ?? 'no answer'
          if (response?.ok === true || done?.test(text) === true) return true
          say(`retrying: ${text}`)
          return false
        },
        stepMsMax
      )
    }
    const leaving = places.slice(fewest + 1)
    say(`${leaving.length} to leave`)
    for (const { name } of leaving) await order('', { change: 'leave', host: name })
    await order('/commit', {}, /nothing is staged/)
    await untilUp(fewest)
    await until('the hosts that left have ended', () => [...processes.values()].filter(isRunning).length === fewest, stepMsMax)

    stop.abort()
    await Promise.all([load, backingUp])
    t.same(backups.faults, [])
    t.ok(backups.checkedKeys > 0, `${backups.made} backups were checked`)
    say(`verifying ${writer.acknowledged} acknowledged writes and deletes; ${writer.failed} failed`)
    t.same(await writer.wrongKeys(bucket), [])
    t.ok(writer.acknowledged > Math.max(100, writer.failed))
  }
)
