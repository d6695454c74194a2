import { fchmodSync, fstatSync } from 'node:fs'
import type { WriteStream } from 'node:tty'
import { systemClock } from '../runtime/time/system-clock.ts'
import { type ClientEnvironment, forTerminal, type Terminal, type TextSink } from './terminal.ts'
import { processScreen } from './text/screen.ts'

/** Flags whose values are hidden from other users. The schema loads too slowly to be read here, so a test compares the two. */
const secretFlags = ['--token', '--cluster-secret', '--storage-keys', '--bus-password', '--bus-token', '--traces-headers']
const mask = '********'

/**
 * Masks the secrets in a command line, because every user of the machine can read the list of processes.
 * @returns undefined if there is nothing to mask
 */
export function concealedTitle(words: readonly string[]): string | undefined {
  const shown = words.map((word, index) => {
    const flag = secretFlags.find(each => word.startsWith(`${each}=`))
    if (flag !== undefined) return `${flag}=${mask}`
    const before = words[index - 1]
    return before !== undefined && secretFlags.includes(before) ? mask : word
  })
  return shown.every((word, index) => word === words[index]) ? undefined : ['carillon', ...shown].join(' ')
}

/** The terminal of this process. @param environment the variables of the process, read by the program's composition root */
export function processTerminal(environment: Readonly<Record<string, string | undefined>>): Terminal {
  // Each write gets its own error. Without a listener, that would also end the process.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {})
  const isPlain = (environment['NO_COLOR'] ?? '') !== '' || environment['TERM'] === 'dumb'
  return {
    input: process.stdin,
    output: sinkOf(process.stdout, isPlain),
    errors: sinkOf(process.stderr, isPlain),
    screen: processScreen(process.stdin, process.stdout, environment['TERM'] === 'dumb'),
    clock: systemClock,
    uptimeMs: () => performance.now(),
    environment: clientEnvironment(environment),
    async connect(options) {
      const { connectCluster } = await import('./connection/nats-cluster.ts')
      return connectCluster(options)
    },
    onInterrupt(stop) {
      const signals = ['SIGINT', 'SIGTERM'] as const
      for (const signal of signals) process.once(signal, stop)
      return () => {
        for (const signal of signals) process.off(signal, stop)
      }
    }
  }
}

function clientEnvironment(environment: Readonly<Record<string, string | undefined>>): ClientEnvironment {
  return {
    servers: environment['CARILLON_SERVERS'] ?? '',
    token: environment['CARILLON_TOKEN'] ?? '',
    cluster: environment['CARILLON_CLUSTER'] ?? '',
    creds: environment['CARILLON_CREDS'] ?? '',
    nkey: environment['CARILLON_NKEY'] ?? '',
    inboxPrefix: environment['CARILLON_INBOX_PREFIX'] ?? '',
    tokenFile: environment['CARILLON_TOKEN_FILE'] ?? '',
    tlsCa: environment['CARILLON_TLS_CA'] ?? '',
    tlsCert: environment['CARILLON_TLS_CERT'] ?? '',
    tlsKey: environment['CARILLON_TLS_KEY'] ?? '',
    storageKeys: environment['CARILLON_STORAGE_KEYS'] ?? '',
    storageKeysFile: environment['CARILLON_STORAGE_KEYS_FILE'] ?? '',
    storageKeysCommand: environment['CARILLON_STORAGE_KEYS_COMMAND'] ?? ''
  }
}

export function sinkOf(stream: WriteStream & { readonly fd: number }, isPlain: boolean): TextSink {
  const closing = new AbortController()
  return {
    closed: closing.signal,
    columns: stream.isTTY ? stream.columns || 80 : 0,
    isColoured: stream.isTTY && !isPlain,
    async write(chunk) {
      if (closing.signal.aborted) return
      const error = await new Promise<NodeJS.ErrnoException | null | undefined>(resolve => {
        stream.write(stream.isTTY ? forTerminal(chunk) : chunk, resolve)
      })
      if (error?.code === 'EPIPE' || error?.code === 'ECONNRESET') closing.abort()
      else if (error) throw error
    },
    makePrivate() {
      try {
        const file = fstatSync(stream.fd)
        if (file.isFile() && file.size === 0) fchmodSync(stream.fd, 0o600)
      } catch {
        // The file belongs to another user, who decides, or its file system has no permissions.
      }
    }
  }
}
