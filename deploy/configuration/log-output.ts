import type { Writable } from 'node:stream'
import { type Logger, pino } from 'pino'
import { printable } from '../../api/wording.ts'
import { fieldsText } from '../../ops/log/fields-text.ts'
import type { LogOutput } from '../../ops/log/host-log.ts'
import type { HostSettings } from './configuration-schema.ts'

/** Most bytes that wait for a reader of standard error. */
export const unreadBytesMax = 4 * 2 ** 20

/** Without a listener, a failed write would end the process. */
function ignore(): void {}

/** Writes all lines to standard error, as JSON for machines or as text for people. A line that cannot be written is dropped. */
export function logToErrors(settings: Pick<HostSettings, 'name' | 'logFormat'>, errors: Writable = process.stderr): LogOutput {
  let lost: (reason: string) => void = ignore
  errors.off('error', ignore).on('error', ignore)
  const write = (line: string): void => {
    if (errors.writableLength > unreadBytesMax) lost(`its reader is over ${unreadBytesMax} bytes behind`)
    else errors.write(settings.logFormat === 'text' ? textOf(line) : line, error => error && lost(error.message))
  }
  const options = { level: 'debug', base: { host: settings.name }, timestamp: pino.stdTimeFunctions.isoTime }
  const output: Logger = pino(options, { write })
  return Object.assign(output, { onLoss: (listener: typeof lost) => void (lost = listener) })
}

const levels: Readonly<Record<number, string>> = Object.freeze({ 20: 'debug', 30: 'info ', 40: 'warn ', 50: 'error' })

function textOf(line: string): string {
  const { level, time, msg, host, ...fields } = JSON.parse(line) as Record<string, unknown>
  const more = fieldsText(fields)
  return `${String(time).slice(11, 23)} ${levels[Number(level)] ?? level} ${host}: ${printable(`${msg}${more === '' ? '' : `  ${more}`}`)}\n`
}
