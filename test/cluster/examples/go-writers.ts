import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, existsSync } from 'node:fs'
import { basename, join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { connect as connectNats } from 'nats'
import type { Test } from 'tap'
import { isServing, type RingView } from '../../../actors/ring/ring-view.ts'
import { connect } from '../../../api/client/client.ts'
import { until } from '../../../bench/targets/waiting.ts'
import type { DevCluster } from '../../../deploy/dev.ts'
import { unless } from '../../abilities.ts'
import { withHome } from '../../own-home.ts'
import { root } from '../../project/checkout.ts'
import { keyExamples } from '../../project/key-examples.ts'
import { temporaryDirectory } from '../cluster-rig.ts'

const goPath = '/usr/share/gocode'
const waitMs = 300_000
const requestMs = 30_000
const run = promisify(execFile)

export const goFiles = [
  'examples/go/carillon.go',
  'examples/go/main.go',
  'test/cluster/examples/go-writers.go',
  'test/cluster/examples/go-faults.go'
].map(file => join(root, file))
export const token = 'the-token-of-the-go-writers-cluster'

/** Why the tests of the Go client are skipped, or false. */
export const lacksGo =
  (unless('go', 'gofmt') !== false || !existsSync(join(goPath, 'src/github.com/nats-io/nats.go'))) &&
  'Go or nats.go is not installed: apt install golang-go golang-github-nats-io-go-nats-dev'

/** @returns the path of the example's program, with the programs of the tests added */
export async function buildGoExample(t: Test): Promise<string> {
  const cwd = temporaryDirectory(t)
  for (const file of goFiles) copyFileSync(file, join(cwd, basename(file)))
  const env = { ...withHome(cwd), GO111MODULE: 'off', GOPATH: goPath, CGO_ENABLED: '0', GOGC: '400' }
  await run('go', ['build', '-o', 'example', '.'], { cwd, env })
  return join(cwd, 'example')
}

/**
 * Starts three writers and two consumers. Each writer is given one server: the first and third that of host-1, the second that of
 * host-2. The third is a user with a grant for a prefix.
 * @param terms further options of each writer
 */
export async function startGoWriters(t: Test, program: string, cluster: DevCluster, terms: readonly object[]) {
  const store = await connect({ servers: cluster.servers, token, timeoutMs: requestMs })
  t.teardown(() => store.close())
  const nats = await connectNats({ servers: cluster.servers[2]!, user: 'app', pass: token })
  t.teardown(() => nats.close())
  await store.bucket('voted').configure({ type: 'consistent' })
  await store.bucket('notes').configure({ type: 'consistent', ttl: 3_600 })
  await store.bucket('notes').setBytes('text', Buffer.from('tea'), { contentType: 'text/csv' })
  const user = await store.admin('user-add', { user: 'lister', role: 'writer', grants: ['lists:list', 'voted:list', 'notes'] })
  for (const servers of cluster.servers) {
    const logIn = () => connectNats({ servers, user: 'lister', pass: user.token! }).then(each => each.close())
    await until(
      'the server knows the user',
      () =>
        logIn().then(
          () => true,
          () => false
        ),
      waitMs
    )
  }
  const logins = [{ token }, { token }, { user: 'lister', token: user.token }]
  const writers = logins.map((login, at) => ({ servers: [cluster.servers[at % 2]], ...login, ...terms[at] }))
  const plan = JSON.stringify({ writers, hashed: keyExamples.map(({ bucket, key }) => `${bucket}\0${key}`) })
  const child = spawn(program, { env: { GO_WRITERS: plan }, stdio: ['pipe', 'pipe', 'inherit'] })
  const exited = once(child, 'exit')
  t.teardown(() => (child.kill(), exited))
  const lines: string[] = []
  createInterface(child.stdout).on('line', line => lines.push(line))

  /** The rest of each line that begins with the word. */
  function printed(word: string): string[] {
    if (child.exitCode !== null) throw new Error(`the writers have ended with status ${child.exitCode}`)
    return lines.filter(line => line.startsWith(`${word} `)).map(line => line.slice(word.length + 1))
  }

  async function untilEachAdds(items: number): Promise<void> {
    const before = printed('acknowledged').length
    const hasAdded = (writer: number) =>
      printed('acknowledged')
        .slice(before)
        .filter(line => line.endsWith(`/${writer}`)).length >= items
    await until(`each writer has added ${items} more items`, () => [0, 1, 2].every(hasAdded), waitMs)
  }

  /** @param endedPid of a host's process that does not count */
  async function untilServing(count: number, endedPid?: number): Promise<void> {
    const isSettled = ({ hosts = [], moving }: Partial<RingView>) =>
      moving === 0 && hosts.filter(host => host.state === 'up' && isServing(host) && host.pid !== endedPid).length === count
    const check = () =>
      nats.request('carillon.ring', '', { timeout: requestMs }).then(
        reply => isSettled(reply.json()),
        () => false
      )
    await until(`${count} hosts serve`, check, waitMs)
  }

  /** The cluster starts the host again. */
  async function interrupt(host: string, signal: NodeJS.Signals): Promise<void> {
    const running = cluster.processOf(host)!
    running.kill(signal)
    await once(running, 'exit')
    await untilServing(3, running.pid)
    await untilEachAdds(8)
  }

  /** The gets that NATS clients have sent to each data thread. */
  async function getsByThread(threads: number): Promise<Record<string, number>> {
    const gets: Record<string, number> = {}
    for await (const reply of await nats.requestMany('$SRV.STATS.carillon', '', { maxWait: requestMs })) {
      const { metadata, endpoints } = reply.json<{
        metadata: { thread: string }
        endpoints: { name: string; num_requests: number }[]
      }>()
      gets[metadata.thread] = endpoints.find(({ name }) => name === 'get')!.num_requests
      if (Object.keys(gets).length === threads) break
    }
    return gets
  }

  async function stopAndCheck(): Promise<void> {
    child.stdin.write('\n')
    await until('the writers have stopped', () => printed('stopped').length > 0, waitMs)
    const acknowledged = printed('acknowledged')
    const stored = new Set<string>()
    for (const list of new Set(acknowledged.map(line => line.slice(0, line.lastIndexOf(' '))))) {
      const [bucket = '', key = ''] = list.split(' ')
      const found = await store.bucket<string[]>(bucket).get(Buffer.from(key, 'hex'))
      for (const item of found?.siblings.flatMap(({ value }) => value) ?? []) stored.add(`${list} ${item}`)
    }
    t.same(
      acknowledged.filter(line => !stored.has(line)),
      [],
      'no acknowledged update is lost'
    )
    t.not(printed('merged').length, 0, 'the writers have met siblings')
    const isAllConsumed = () => {
      const consumed = new Set(printed('consumed'))
      return acknowledged.every(line => !line.startsWith('lists ') || consumed.has(line))
    }
    await until('the group has seen each list with all its items', isAllConsumed, waitMs)
    t.comment(['acknowledged', 'merged', 'failed'].map(word => `${printed(word).length} ${word}`).join(', '))
  }

  await untilEachAdds(8)
  return { printed, untilEachAdds, untilServing, interrupt, getsByThread, stopAndCheck }
}
