import { type LogLevel, logLevels } from '../../model/log/log-level.ts'
import { type LogPart, logPartOf } from '../../model/log/log-part.ts'
import { PartLevels } from '../../model/log/part-levels.ts'
import type { HostSettings } from './configuration-schema.ts'

/** The log levels with which a host starts. */
export function levelsOf({ logLevel, logParts }: Pick<HostSettings, 'logLevel' | 'logParts'>): PartLevels {
  const overrides: Partial<Record<LogPart, LogLevel>> = {}
  for (const entry of logParts) {
    const [part, name] = entry.split('=')
    const level = logLevels.find(each => each === name)
    if (level !== undefined) overrides[logPartOf(part)] = level
  }
  return new PartLevels(logLevel, overrides)
}
