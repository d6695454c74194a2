import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Log } from '../../runtime/log.ts'
import { replaceFile } from '../../storage/directory/durable-file.ts'
import { versionedContent } from '../../storage/directory/versioned-file.ts'
import type { HostSettings } from '../configuration/configuration-schema.ts'
import { type SharedTerms, valuesOf } from './shared-terms.ts'

/*
 * The settings with which an embedded store last ran. A command opens it with the same ones, so it accepts what the program
 * accepts. Programs never read them: their options decide.
 */

const fileName = 'last-settings'
const formatVersion = 1

/** The caller holds the directory's lock. A failure is only logged, since a store has to open on a full disk. */
export function saveSettings(settings: HostSettings, log: Log): void {
  const path = join(settings.data, fileName)
  const text = `${JSON.stringify({ version: formatVersion, ...valuesOf(settings) })}\n`
  try {
    if (!existsSync(path) || readFileSync(path, 'utf8') !== text) replaceFile(path, text)
  } catch (error) {
    log.warn(
      { path, error: (error as Error).message },
      'the settings cannot be saved, so commands with --data may use different ones'
    )
  }
}

/**
 * @returns unchecked values, for `openSettings`; none if only hosts or earlier releases have used the directory
 * @throws {VersionedFileError} the file is damaged, or of an unknown version
 */
export function lastSettingsIn(directory: string): Partial<SharedTerms['values']> {
  const path = join(directory, fileName)
  return existsSync(path) ? valuesOf(versionedContent(readFileSync(path, 'utf8'), path, formatVersion)) : {}
}
