import type { LogLevel } from '../../model/log/log-level.ts'
import type { Log, LogFields } from '../../runtime/log.ts'
import { ConfigurationError } from './configuration-error.ts'
import type { HostSettings } from './configuration-schema.ts'

/** A logger with the interface of pino: first an object of fields, then the text. `console` works, too. */
export interface HostLogger {
  debug?(fields: LogFields, text: string): unknown
  info(fields: LogFields, text: string): unknown
  warn(fields: LogFields, text: string): unknown
  error(fields: LogFields, text: string): unknown
}

/**
 * Sends a host's log to the logger of the embedding program, with the host's name on each line. Exceptions of the logger are
 * caught; Node prints a warning for the first.
 * @throws {ConfigurationError} the object is not a logger
 */
export function logInto(logger: HostLogger, { name }: Pick<HostSettings, 'name'>): Log {
  const given = logger as Partial<HostLogger> | null
  if ((['info', 'warn', 'error'] as const).some(severity => typeof given?.[severity] !== 'function')) {
    const text =
      'log is not a logger: pass an object with the methods info, warn and error, such as a pino logger or the console.'
    throw new ConfigurationError([{ key: 'log', source: 'given', text }])
  }
  let hasFailed = false
  const failed = (error: unknown): void => {
    if (!hasFailed) process.emitWarning(`the logger of host ${name} failed, so log lines are being lost: ${String(error)}`)
    hasFailed = true
  }
  const at =
    (severity: LogLevel) =>
    (fields: LogFields, text: string): void => {
      try {
        const method = logger[severity] ?? logger.info
        Promise.resolve(method.call(logger, { host: name, ...fields }, text)).catch(failed)
      } catch (error) {
        failed(error)
      }
    }
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
}
