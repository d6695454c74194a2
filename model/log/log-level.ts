/** Severities of log lines, lowest first. */
export const logLevels = Object.freeze(['debug', 'info', 'warn', 'error'] as const)
export type LogLevel = (typeof logLevels)[number]

/** Whether `level` is at least as severe as `least`. */
export function isAtLeast(level: LogLevel, least: LogLevel): boolean {
  return logLevels.indexOf(level) >= logLevels.indexOf(least)
}

/** Stands for the configured level, when levels are changed. */
export const configuredLevel = 'default'
