/** Destination of log lines, provided by the composition root. */
export interface Log {
  debug(fields: LogFields, text: string): void
  info(fields: LogFields, text: string): void
  warn(fields: LogFields, text: string): void
  error(fields: LogFields, text: string): void
  /** The log for one kind of actor, if the composition root tells them apart. */
  forActors?(kind: string): Log
}

/** Plain values only: ids, names, figures. Never secrets or users' values. */
export type LogFields = Readonly<Record<string, unknown>>

export const silentLog: Log = Object.freeze({ debug() {}, info() {}, warn() {}, error() {} })

/** Wraps a log so that each line also has these fields. */
export function withFields(log: Log, more: LogFields): Log {
  return {
    debug: (fields, text) => log.debug({ ...more, ...fields }, text),
    info: (fields, text) => log.info({ ...more, ...fields }, text),
    warn: (fields, text) => log.warn({ ...more, ...fields }, text),
    error: (fields, text) => log.error({ ...more, ...fields }, text)
  }
}

const printed = (level: string) => (fields: LogFields, text: string) => {
  const { stack, ...others } = fields
  const rest = Object.keys(others).length === 0 ? [] : [others]
  console.error('%s: %s', level, text, ...rest, ...(typeof stack === 'string' && stack !== '' ? [`\n${stack}`] : []))
}

/** Writes all but debug lines to standard error. */
export const consoleLog: Log = Object.freeze({
  debug() {},
  info: printed('info'),
  warn: printed('warn'),
  error: printed('error')
})
