/** This release cannot use a file in the data directory. The message names the file and says what to do. */
export class VersionedFileError extends Error {
  override readonly name = 'VersionedFileError'
}

/**
 * Parses a JSON file that states its format version, and returns its members.
 * @param version the latest version that this release supports; it reads those from 1 on
 * @throws {VersionedFileError} if the file is damaged or has a different version
 */
export function versionedContent(text: string, path: string, version: number): Readonly<Record<string, unknown>> {
  let content: unknown
  try {
    content = JSON.parse(text)
  } catch (error) {
    throw new VersionedFileError(`${path} is damaged (${(error as Error).message}): restore it, or move it elsewhere`, {
      cause: error
    })
  }
  const members = typeof content === 'object' && content !== null ? (content as Readonly<Record<string, unknown>>) : {}
  const { version: given } = members
  if (typeof given === 'number' && Number.isInteger(given) && given >= 1 && given <= version) return members
  const found = typeof given === 'number' ? given : 'none'
  throw new VersionedFileError(
    `${path} has version ${found}, but this release supports ${version}: use the release that wrote it`
  )
}
