import { get, type IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'

export interface HostAnswer {
  readonly status: number
  readonly json: unknown
}

/**
 * Sends a GET request to a host on this machine. It does not use `fetch`, which loads WebAssembly and thus needs 10 GB of address
 * space.
 * @param token '' for none
 * @throws {Error} the host does not answer in time, or not with JSON
 */
export async function askHost(port: number, path: string, token: string, timeoutMs: number): Promise<HostAnswer> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const request = get({
      host: '127.0.0.1',
      port,
      path,
      headers: token === '' ? {} : { authorization: `Bearer ${token}` },
      agent: false,
      signal: AbortSignal.timeout(timeoutMs)
    })
    request.on('error', reject)
    request.on('response', resolve)
  })
  return { status: response.statusCode ?? 0, json: JSON.parse(await text(response)) as unknown }
}
