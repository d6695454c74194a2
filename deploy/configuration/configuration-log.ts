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
    description: 'Lowest severity of log lines that are written.'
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
        'Levels of single parts of the host that differ from `log.level`. `carillon log level` changes them while the host runs.'
    }
  ),
  logFormat: Type.Unsafe<'json' | 'text'>({
    key: 'log.format',
    type: 'string',
    enum: ['json', 'text'],
    default: 'json',
    onChange: applies(),
    description: '`json`: one JSON object per line. `text`: lines for people. Logs go to standard error.'
  })
}
