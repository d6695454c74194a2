import { createServer } from 'node:net'

export interface WantedPort {
  readonly port: number
  /** Purpose of the port, for people: `HTTP of host-1`. */
  readonly use: string
}

const whyByCode: Readonly<Record<string, string>> = Object.freeze({
  EADDRINUSE: 'is taken by another program',
  EACCES: 'cannot be opened by this user',
  EADDRNOTAVAIL: 'cannot be used: its address does not belong to this machine'
})

/**
 * Checks ports before the start, because later failures are harder to understand, and are retried again and again.
 * @param wanted ports to check; 0 means any free port, and is skipped
 * @returns a sentence about the first port that cannot be used; undefined if all are free
 */
export async function portProblem(wanted: readonly WantedPort[], bind = '127.0.0.1'): Promise<string | undefined> {
  for (const { port, use } of wanted) {
    const code = port === 0 ? undefined : await listenError(port, bind)
    if (code !== undefined) return `port ${port} (${use}) ${whyByCode[code] ?? `cannot be opened (${code})`}`
  }
  return undefined
}

function listenError(port: number, host: string): Promise<string | undefined> {
  return new Promise(resolve => {
    const server = createServer()
    server.once('error', error => resolve((error as NodeJS.ErrnoException).code ?? error.message))
    server.listen({ port, host, exclusive: true }, () => server.close(() => resolve(undefined)))
  })
}
