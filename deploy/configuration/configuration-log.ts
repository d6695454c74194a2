import { logLevels } from '../../model/log/log-level.ts'
import { logParts } from '../../model/log/log-part.ts'
import { applies } from './setting-change.ts'
import { Type } from './setting-types.ts'

const parts = Object.keys(logParts)

/** Settings for the host's log, in the format of `configuration-schema.ts`. */
export const logSettings = {
  logLevel: Type.Unsafe<'debug' | 'info' | 'warn' | 'error' | 'silent'>({
    key: 'log.level',
    type: 'string',
    enum: ['debug', 'info', 'warn', 'error', 'silent'],
    default: 'info',
    onChange: applies(),
    description: 'Minimum severity of the log lines to write.'
  }),
  logParts: Type.Array(
    Type.String({ pattern: `^(${parts.join('|')})=(${logLevels.join('|')})$`, allowed: 'PART=LEVEL, such as membership=debug' }),
    {
      key: 'log.parts',
      default: [],
      maxItems: parts.length,
      allowed: `a list of PART=LEVEL, with the parts ${parts.join(', ')} and the levels ${logLevels.join(', ')}`,
      onChange: applies(),
      description:
        'Log levels for individual parts of the host, overriding `log.level`. Use `carillon log level` to change them while the host is running.'
    }
  ),
  logFormat: Type.Unsafe<'json' | 'text'>({
    key: 'log.format',
    type: 'string',
    enum: ['json', 'text'],
    default: 'json',
    onChange: applies(),
    description:
      'Log format: `json` writes one JSON object per line, and `text` writes human-readable lines. Logs go to standard error.'
  })
}
