import { existsSync, readFileSync } from 'node:fs'
import type { UserTable } from '../../model/access/user-table.ts'
import { stateFile } from '../../storage/directory/state-files.ts'
import { versionedContent } from '../../storage/directory/versioned-file.ts'
import type { FileWriter } from '../disk/file-writer.ts'

const formatVersion = 1

export interface UsersFile {
  /** @throws {VersionedFileError} if the file is damaged or has an unknown version */
  load(): UserTable
  save(table: UserTable, writer: FileWriter): Promise<void>
}

/** `users.json` in the data directory: the users of the cluster, with hashes of their tokens. Only the host can read it. */
export function usersFileIn(directory: string): UsersFile {
  const path = stateFile(directory, 'users')
  return {
    load() {
      if (!existsSync(path)) return {}
      return versionedContent(readFileSync(path, 'utf8'), path, formatVersion)['users'] as UserTable
    },
    save: (users, writer) =>
      writer.run(replace => replace(path, `${JSON.stringify({ version: formatVersion, users }, undefined, 2)}\n`, 0o600))
  }
}
