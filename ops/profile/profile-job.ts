import { limits } from '../../model/limits.ts'
import { type CpuProfile, profileTableOf, type ProfileTable } from '../../runtime/inspection/cpu-profile.ts'

/** Folder of the compiled files. Source locations in a profile are relative to it. */
const home = new URL('../..', import.meta.url).href

/** Runs on a thread of the job pool. */
export function tableOfFile(file: Uint8Array): ProfileTable {
  return profileTableOf(JSON.parse(new TextDecoder().decode(file)) as CpuProfile, limits.profileRowsMax, home)
}
