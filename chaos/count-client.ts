import type { Store } from '../api/client/store.ts'
import { StoreError } from '../api/requests/errors.ts'
import { CountLedger } from './count-ledger.ts'
import { type Client, forever, nextId, workloadBucket } from './load-client.ts'
import type { Report } from './report.ts'

const timeoutMs = 2_000
const finalReadMs = 30_000
/** Higher: fewer concurrent calls on a key. Lower: fewer hosts are the first owner of a key. */
const counterKeys = 6
const tokenKeys = 3
/** Increments that a client sends together, so that they share a vote. */
const burstMax = 4

/** What all clients of this process were told. */
const counts = new CountLedger()

/** Increments counters, and creates and takes tokens, on keys of a consistent bucket that all clients share. */
export function countClient(client: Client): Promise<void> {
  const { random } = client
  return forever(client, async () => {
    const roll = random.next()
    if (roll < 0.4) {
      const key = `counter-${random.below(counterKeys)}`
      await Promise.all(Array.from({ length: 1 + random.below(burstMax) }, () => increment(client, key)))
    } else await (roll < 0.65 ? offer : take)(client, `token-${random.below(tokenKeys)}`)
  })
}

async function increment(client: Client, key: string): Promise<void> {
  const end = counts.beginIncrement(key)
  const result = await attempt(client, { increment: key }, async () => {
    const { value } = await client.store.bucket(workloadBucket.count).increment(key, { timeoutMs })
    return { value }
  })
  end(typeof result === 'string' ? result : result.value)
}

async function offer(client: Client, key: string): Promise<void> {
  const token = nextId(client)
  counts.offered(key, token, 'indeterminate')
  const result = await attempt(client, { create: key, token }, async () => {
    await client.store.bucket<string>(workloadBucket.count).create(key, token, { timeoutMs })
    return { token }
  })
  counts.offered(key, token, typeof result === 'string' ? result : 'acknowledged')
}

async function take(client: Client, key: string): Promise<void> {
  const result = await attempt(client, { take: key }, async () => {
    const found = await client.store.bucket<string>(workloadBucket.count).take(key, { timeoutMs })
    return { token: found?.value }
  })
  if (typeof result === 'string') counts.takeFailed(key, result)
  else counts.taken(key, result.token, client.name)
}

/** Makes a call, and notes it in the client's tally and in the ledger's file. */
async function attempt<Result extends object>(
  { name, tally, ledger, violations }: Client,
  call: object,
  send: () => Promise<Result>
): Promise<Result | 'refused' | 'indeterminate'> {
  const startMs = performance.now()
  try {
    const result = await send()
    tally.success(startMs)
    ledger.note({ ...call, ...result, by: name, startMs })
    return result
  } catch (error) {
    const code = error instanceof StoreError ? error.code : 'no StoreError'
    const outcome = error instanceof StoreError && error.outcome === 'refused' ? 'refused' : 'indeterminate'
    if (!(error instanceof StoreError)) violations.push(`${name}: ${JSON.stringify(call)} threw ${String(error)}`)
    if (code === 'key_exists') tally.success(startMs)
    else tally.failure(code, startMs, `${new Date().toISOString()} ${code}: ${(error as Error).message}`)
    ledger.note({ ...call, outcome, code, by: name, startMs })
    return outcome
  }
}

/**
 * Compares what the clients were told with the final values. Call it once they have stopped and the cluster has healed.
 * @param mustCount false if the hosts may run a release without `increment`
 */
export async function checkCounts(store: Store, report: Report, mustCount: boolean): Promise<void> {
  if (counts.keys.length === 0) return
  const finals = new Map<string, unknown>()
  for (const key of counts.keys) {
    const found = await store.bucket(workloadBucket.count).get(key, { timeoutMs: finalReadMs })
    if (found !== undefined) finals.set(key, found.value)
  }
  report.violate(...counts.check(finals))
  const figures = counts.figures()
  report.figure('counts', figures)
  if (mustCount && (figures.increments.acknowledged === 0 || figures.tokens_taken === 0))
    report.violate('no increment succeeded or no token was taken, so the workload count has checked nothing')
}
