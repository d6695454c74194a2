import { types } from 'node:util'

/** Why a host did not start. Codes may be added. */
export type HostStartCode =
  /** Another program listens on a port, or this user may not listen on it. */
  | 'port_taken'
  | 'disk_full'
  /** The data directory is read-only, closed to this user, or not a directory. */
  | 'data_unusable'
  /** Another running host uses the data directory. */
  | 'data_in_use'
  /** The data belongs to another host, cluster or datacenter, or cannot be read. */
  | 'data_refused'
  /** The host has left its cluster, or was removed from it. */
  | 'departed'
  /** nats-server is missing, too old or did not start, or the servers of `busServers` cannot be used. */
  | 'nats_unusable'
  /** A problem with a certificate, a key or a file with a secret. */
  | 'credentials'
  | 'address_space'
  /** Any other external cause, which the message names. */
  | 'failed'

/** A host cannot start for an external reason. The message names the cause and what to do. No part of the host keeps running. */
export class HostStartError extends Error {
  readonly code: HostStartCode
  /** For `data_in_use`, if a process keeps the directory to itself: that process, in words. */
  declare readonly holder?: string
  constructor(code: HostStartCode, message: string, options?: ErrorOptions & { readonly holder?: string | undefined }) {
    super(message, options)
    this.name = 'HostStartError'
    this.code = code
    if (options?.holder !== undefined) this.holder = options.holder
  }
}

/**
 * Runs one step of a start, and gives its plain `Error`s this code. System errors and bugs are passed on unchanged.
 */
export async function under<T>(code: HostStartCode, step: () => T | Promise<T>): Promise<T> {
  try {
    return await step()
  } catch (error) {
    throw isPlain(error) && !('code' in error) ? startErrorOf(code, error) : error
  }
}

/** A plain `Error` describes an external cause. Any other kind is a bug. */
export function isPlain(error: unknown): error is Error {
  // In Jest, the errors of Node's modules are not instances of the program's `Error`.
  return types.isNativeError(error) && error.constructor.name === 'Error'
}

/** Wraps an error as a `HostStartError`. The message of its cause is appended unless it is already included. */
export function startErrorOf(code: HostStartCode, error: Error & { readonly holder?: string }): HostStartError {
  const { message, cause, holder } = error
  const sentence = types.isNativeError(cause) && !message.includes(cause.message) ? `${message}: ${cause.message}` : message
  return new HostStartError(code, sentence, { cause: error, holder })
}
