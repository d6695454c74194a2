import { credsAuthenticator, headers as newHeaders, type Msg, type NatsConnection } from 'nats'
import { abortable } from '../../api/requests/abort.ts'
import { connectToNats } from '../../bus/nats/nats-connect.ts'
import { natsTls } from '../../bus/nats/nats-tls.ts'
import { failureOf, type Service, type ServiceTerms } from './service.ts'

export interface NatsServiceTerms extends ServiceTerms {
  readonly subject: string
  /** The text of a .creds file. */
  readonly creds: string | undefined
  readonly timeoutMs: number
}

const pingMs = 5_000
/** A stream of JetStream refuses a message with such a payload, and without a header. */
const streamRefusal = /^\{"error":\{"code":(\d+),"err_code":\d+,"description":"([^"]*)/
const refusalBytesMax = 512

/** Sends each job as a request. The next job opens a lost connection again, so no request waits in a buffer beyond its attempt. */
export function natsService({ url, login, token, ca, creds, subject, timeoutMs }: NatsServiceTerms): Service {
  const server = `${url.protocol}//${url.host}`
  const options = {
    servers: server,
    reconnect: false,
    pingInterval: pingMs,
    ...(url.protocol === 'tls:' && natsTls({ ca }, server)),
    ...(login && (login.password === '' ? { token: login.user } : { user: login.user, pass: login.password })),
    ...(token !== undefined && { token }),
    ...(creds !== undefined && { authenticator: credsAuthenticator(Buffer.from(creds)) })
  }
  let opened: Promise<NatsConnection> | undefined
  const forget = (): void => void (opened = undefined)
  const open = (): Promise<NatsConnection> => {
    const opening = connectToNats(options)
    opening.then(connection => connection.closed()).then(forget, forget)
    return opening
  }
  return {
    async send(id, body, signal) {
      const connection = await (opened ??= open())
      const headers = newHeaders()
      headers.set('Nats-Msg-Id', id)
      const failure = failureIn(
        await abortable({ signal }, () => connection.request(subject, body, { headers, timeout: timeoutMs }))
      )
      if (failure !== undefined) throw failure
    },
    close: async () => opened?.then(connection => connection.close(), forget)
  }
}

/** @returns undefined if the reply says that the job is done */
export function failureIn({ headers, data }: Pick<Msg, 'headers' | 'data'>): Error | undefined {
  const named = new Map([...(headers ?? [])].map(([name, [value = '']]) => [name.toLowerCase(), value]))
  const [code, text] = [named.get('nats-service-error-code'), named.get('nats-service-error')]
  if ((code ?? text) !== undefined) return failureOf(code ?? '', text ?? '')
  const refusal = streamRefusal.exec(Buffer.from(data.subarray(0, refusalBytesMax)).toString())
  return refusal === null ? undefined : failureOf(refusal[1]!, refusal[2]!)
}
