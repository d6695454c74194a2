import { authorization, noteRefusal } from './access.ts'

/** A request that failed. The message says what to do. */
export class RequestFailure extends Error {
  /** HTTP status; 0 if there was no reply. */
  readonly status: number
  /** Causal context of a key without a value; otherwise ''. */
  readonly context: string
  constructor(status: number, message: string, context = '') {
    super(message)
    this.status = status
    this.context = context
  }
}

export interface Question {
  readonly method?: 'GET' | 'POST' | 'PUT' | 'DELETE'
  readonly body?: BodyInit | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
  readonly timeoutMs?: number
  readonly signal?: AbortSignal | undefined
}

export const timeoutMsDefault = 5_000
/** Smallest difference from the host's clock that counts as browser clock skew. Anything less is put down to latency. */
const skewMsMin = 2_000

let skewMs = 0

/** The time according to the host that serves this page, in milliseconds since 1970. */
export function hostNow(): number {
  return Date.now() + skewMs
}

/**
 * Asks the host that serves this page.
 * @param path relative, such as `api/v1/cluster`, so that it works behind a proxy that adds a prefix
 * @returns the reply, if its status is below 400
 * @throws {RequestFailure}
 */
export async function send(path: string, question: Question = {}): Promise<Response> {
  const { method = 'GET', body, timeoutMs = timeoutMsDefault, signal } = question
  const credentials = authorization()
  const timeout = AbortSignal.timeout(timeoutMs)
  let reply: Response
  try {
    reply = await fetch(path, {
      method,
      // Behind a proxy, the host may know its own page only by this header.
      headers: { 'x-requested-with': 'console', ...credentials, ...question.headers },
      signal: signal === undefined ? timeout : AbortSignal.any([timeout, signal]),
      cache: 'no-store',
      ...(body === undefined ? {} : { body })
    })
  } catch {
    throw new RequestFailure(0, timeout.aborted ? `no answer within ${timeoutMs / 1_000} s` : 'no connection')
  }
  noteTime(reply)
  if (reply.status === 401) noteRefusal(credentials)
  if (reply.status >= 400)
    throw new RequestFailure(reply.status, await detailOf(reply), reply.headers.get('carillon-context') ?? '')
  return reply
}

/** Asks for a JSON document. @throws {RequestFailure} */
export async function ask<T>(path: string, question: Question = {}): Promise<T> {
  const reply = await send(path, question)
  try {
    return (await reply.json()) as T
  } catch {
    throw new RequestFailure(0, 'the answer was interrupted')
  }
}

/** Sends a JSON document. @throws {RequestFailure} */
export function post<T>(path: string, body?: unknown, question: Question = {}): Promise<T> {
  const json = body === undefined ? {} : { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
  return ask(path, { method: 'POST', ...json, ...question })
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

async function detailOf(reply: Response): Promise<string> {
  try {
    const { detail } = (await reply.json()) as { readonly detail?: unknown }
    if (typeof detail === 'string') return detail
  } catch {
    // A proxy may answer with an HTML page.
  }
  return `the host answered with status ${reply.status}`
}

function noteTime(reply: Response): void {
  const difference = Date.parse(reply.headers.get('date') ?? '') - Date.now()
  if (!Number.isNaN(difference)) skewMs = Math.abs(difference) < skewMsMin ? 0 : difference
}
