import { type DestinationStream, type Logger, pino } from 'pino'
import { printable } from '../../api/wording.ts'
import { fieldsText } from '../../ops/log/fields-text.ts'
import type { Log } from '../../runtime/log.ts'
import type { HostSettings } from './configuration-schema.ts'

/** Writes all lines to standard error, as JSON for machines or as text for people. */
export function logToErrors(settings: HostSettings): Log {
  const stream = settings.logFormat === 'text' ? textStream : process.stderr
  const output: Logger = pino({ level: 'debug', base: { host: settings.name }, timestamp: pino.stdTimeFunctions.isoTime }, stream)
  return output
}

const levels: Readonly<Record<number, string>> = Object.freeze({ 20: 'debug', 30: 'info ', 40: 'warn ', 50: 'error' })

const textStream: DestinationStream = {
  write(line) {
    const { level, time, msg, host, ...fields } = JSON.parse(line) as Record<string, unknown>
    const more = fieldsText(fields)
    process.stderr.write(
      `${String(time).slice(11, 23)} ${levels[Number(level)] ?? level} ${host}: ${printable(`${msg}${more === '' ? '' : `  ${more}`}`)}\n`
    )
  }
}
