import { connect, headers, type Msg, type MsgHdrs, type NatsConnection } from 'nats'
import type { Fault } from '../model/fault.ts'
import { type Client, forever, nextId, workloadBucket, workloadKey } from './load-client.ts'

const timeoutMs = 2_000
const reconnectMs = 200

/** Result of a request: a reply, or the code of the failure. */
interface Answer {
  readonly reply?: Msg
  readonly code?: string
  readonly isRefused?: boolean
}

/**
 * Behaves like any program with a NATS library. It knows one host and the subjects, reads a key, and writes it with the context
 * of that read.
 */
export async function plainClient(client: Client): Promise<void> {
  const connection = await connect({
    servers: client.home.nats,
    // Its host may be a newcomer that has not started yet.
    waitOnFirstConnect: true,
    ignoreClusterUpdates: true,
    reconnectTimeWait: reconnectMs,
    maxReconnectAttempts: -1
  })
  try {
    await forever(client, () => readAndWrite(client, connection))
  } finally {
    await connection.close()
  }
}

async function readAndWrite(client: Client, connection: NatsConnection): Promise<void> {
  const { random, keys, ledger } = client
  const key = `k${random.below(keys)}`
  const wanted = headers()
  wanted.set('Carillon-Accept', 'siblings')
  const { reply, code } = await ask(client, connection, 'get', key, '', wanted)
  if (reply === undefined && code !== 'not_found') return
  const seen = reply === undefined ? [] : reply.json<{ value: string }[]>().map(({ value }) => value)
  const id = nextId(client)
  const given = headers()
  given.set('Content-Type', 'application/json')
  const context = reply?.headers?.get('Carillon-Context') ?? ''
  if (context !== '') given.set('Carillon-Context', context)
  ledger.begin(id, workloadKey('plain', key), seen)
  const written = await ask(client, connection, 'put', key, JSON.stringify(id), given)
  if (written.reply !== undefined) ledger.end(id, 'acknowledged')
  else ledger.end(id, written.isRefused === true ? 'refused' : 'indeterminate', written.code)
}

async function ask(
  client: Client,
  connection: NatsConnection,
  operation: 'get' | 'put',
  key: string,
  payload: string,
  given: MsgHdrs
): Promise<Answer> {
  const { home, level } = client
  if (level !== undefined) given.set('Carillon-Consistency', level)
  const { life } = home
  const startMs = performance.now()
  const answer = await connection
    .request(`carillon.kv.${operation}.${workloadBucket.plain}.${key}`, payload, { timeout: timeoutMs, headers: given })
    .then(answerOf, (error: Error): Answer => ({ code: error.name }))
  const isHostWell = home.pid !== undefined && !home.isFrozen && home.life === life
  const tally = isHostWell ? client.tally : client.boundTally
  if (answer.reply !== undefined || answer.code === 'not_found') tally.success(startMs)
  else tally.failure(answer.code ?? '', startMs, `${new Date().toISOString()} ${operation} at ${home.name}: ${answer.code}`)
  return answer
}

function answerOf(reply: Msg): Answer {
  const code = reply.headers?.get('Carillon-Code') ?? ''
  if (code === '') return { reply }
  return { code, isRefused: reply.json<Partial<Fault>>().outcome === 'refused' }
}
