// test: alone, seconds 60
import { existsSync, readFileSync } from 'node:fs'
import { connect as connectPlain } from 'nats'
import t from 'tap'
import { connect } from '../../../index.ts'
import { startCluster } from '../cluster-rig.ts'

/** An open loop sends this many requests at each interval, answered or not: several times what one host on a small machine serves. */
const burst = 1_000
const plainBurst = 200
const everyMs = 20
const bursts = 30
/** Limit for the memory of the host. An unbounded queue of requests would exceed it. */
const memoryMbMax = 900

t.test(
  'I24: far more requests than a host can serve → each is answered, memory stays bounded, and the host recovers',
  async t => {
    const cluster = await startCluster(t, { hosts: 1 })
    const { name, httpPort } = cluster.hosts[0]!
    const store = await connect({ servers: cluster.servers, requestsMax: burst * bursts, timeoutMs: 2_000 })
    t.teardown(() => store.close())
    const plain = await connectPlain({ servers: [...cluster.servers], noAsyncTraces: true })
    t.teardown(() => plain.close())
    const plainAnswers: Promise<string>[] = []
    const bucket = store.bucket('load')
    const value = Buffer.alloc(1_000, 1)
    const answers = new Map<string, number>()
    const count = (answer: string): void => void answers.set(answer, (answers.get(answer) ?? 0) + 1)
    const requests: Promise<void>[] = []
    let memoryMb = 0
    let answered = 0
    const unanswered: number[] = []
    for (let round = 0; round < bursts; round++) {
      for (let number = 0; number < burst; number++) {
        const request = number % 4 === 0 ? bucket.put(`${round}.${number}`, value) : bucket.get(`${round >> 1}.${number & ~3}`)
        requests.push(
          request.then(
            () => count('done'),
            (error: Error & { code?: string }) => count(error.code ?? error.message)
          )
        )
      }
      for (let number = 0; number < plainBurst; number++) {
        // These callers wait for as long as it takes, so each must get the host's own answer.
        const reply = plain.request(`carillon.kv.put.load.plain-${round}-${number}`, value, { timeout: 50_000 })
        plainAnswers.push(
          reply.then(each => (each.headers?.has('Nats-Service-Error') ? each.json<{ code: string }>().code : 'done'), String)
        )
      }
      await new Promise(resolve => setTimeout(resolve, everyMs))
      memoryMb = Math.max(memoryMb, residentMb(cluster.processOf(name)!.pid!))
      const now = [...answers.values()].reduce((sum, each) => sum + each, 0)
      if (now === answered) unanswered.push(round)
      answered = now
    }
    await Promise.all(requests)
    t.comment(
      `${JSON.stringify(Object.fromEntries(answers))}, ${memoryMb} MB, no answer in ${unanswered.length} of ${bursts} rounds`
    )
    const plainCodes = await Promise.all(plainAnswers)
    const plainServed = plainCodes.filter(code => code === 'done').length
    t.ok((answers.get('done') ?? 0) >= burst / 2, `${answers.get('done')} calls are served meanwhile, at least half a burst`)
    t.ok(plainServed >= plainBurst / 2, `and so are ${plainServed} plain requests`)
    t.strictSame(
      [...new Set([...answers.keys(), ...plainCodes])].filter(
        answer => !['done', 'overloaded', 'timeout', 'not_found'].includes(answer)
      ),
      [],
      'the others are refused or time out'
    )
    t.ok(memoryMb < memoryMbMax, `${memoryMb} MB`)

    await bucket.put('after', 'all is well', { timeoutMs: 10_000 })
    t.equal((await bucket.get('after'))?.value, 'all is well')
    t.equal((await fetch(`http://127.0.0.1:${httpPort}/api/v1/store/after?bucket=load`)).status, 200)
    const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text()
    t.match(metrics, /^carillon_request_wait_seconds/m)
    t.comment(
      [...metrics.matchAll(/^carillon_(?:requests_refused|actor_messages_(?:expired|refused))_total.* [1-9].*$/gm)].join(', ')
    )
  }
)

/** Resident memory of a process; 0 if the system does not report it. */
function residentMb(pid: number): number {
  const path = `/proc/${pid}/status`
  if (!existsSync(path)) return 0
  return Math.round(Number(/^VmRSS:\s+(\d+) kB/m.exec(readFileSync(path, 'utf8'))?.[1] ?? 0) / 1024)
}
