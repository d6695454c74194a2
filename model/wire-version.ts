/**
 * Versions of the protocol between hosts. Each host supports a range of versions and announces it in its row. The cluster uses
 * the highest version that all members support.
 *
 * The range is appended to the release as build metadata, which semantic versioning ignores in comparisons: `0.2.0+wire.1-11`.
 * Hosts that do not know about ranges pass it on unchanged, so rows have the same digest everywhere.
 */
export interface WireRange {
  readonly least: number
  readonly most: number
}

/**
 * Versions that this build supports; docs/upgrade.md#releases has those of each release. 3: the first release. 4: a joining
 * host that was suspected starts its join over. 5: buckets have types. 6: owners vote on the keys of consistent buckets. 7: there
 * are users. 8: listings over NATS are in key order. 9: a bucket's n changes in steps, expired values are erased, operations
 * take any id, and requests travel in lists. 10: set, touch, clear and locks. 11: partitions move as they are stored.
 * 12: hosts can be declared dead, a restore learns what was purged and can mirror, and buckets have eras.
 * 13: groups keep their positions, threads list ranges of keys, and clients choose an inbox prefix.
 * 14: hosts join together, and the cluster heals itself.
 * 15: lists of changes are stored and move with their partitions, groups lend keys, and datacenters hand over.
 * 16: buckets have jobs. 17: hosts know the envelope of jobs. 18: exchanges have windows.
 * 19: an operator can end all lists of changes, and new clusters have teams, so they never use an earlier version.
 * 20: the steps of a floor name what they apply to, and a consistent read says whether its value had expired. Hosts of an earlier
 * version ignore both. 21: changes of the ring are checked for room, and for a newcomer's zone and datacenter.
 * 22: floors have the stamps of purged deletes, and positions name their bucket. Hosts of an earlier version ignore both.
 * 23: frames tell their age, and a clear names the hosts that are away. Hosts of an earlier version ignore both.
 * Rows also say whether their hosts may heal to two, and a listing may limit the rounds of a page.
 * 24: the stamps of a busy last-write-wins key rise in fine steps, and plain numbers can be incremented.
 * The replacement of a dead host overtakes other changes of the ring, and rows say what a successor waits for.
 * A transfer has further sources if a dead host gains the partition, or may have gained it.
 * The row of an identity that was superseded by a later one says so. Owners report the floors of all their classes.
 */
export const wireRange: WireRange = Object.freeze({ least: 3, most: 24 })

/** First version in which a joining host that was suspected begins a new epoch. */
export const wireOfAttempts = 4

/** First version in which buckets have types. */
export const wireOfTypes = 5

/** First version in which buckets can be consistent. */
export const wireOfVotes = 6

/** First version in which a cluster has users with roles. */
export const wireOfUsers = 7

/** First version in which every host can continue a listing in key order, whichever host began it. */
export const wireOfOrderedKeys = 8

/** First version in which the old owners of a bucket's keys are asked until the new ones are filled. */
export const wireOfResizes = 9

/** First version in which hosts promise to keep writing to a joining host that has its data, even if they suspect it. */
export const wireOfJoinPromises = 9

/** First version in which expired values are erased. */
export const wireOfErasure = 9

/** First version in which an operation on a counter, set or map takes any id. */
export const wireOfAnyIds = 9

/** First version in which the reply to a write has its ETag. Earlier hosts would take it for a value. */
export const wireOfWrittenEtags = 9

/** First version in which coordinators send lists of requests to other hosts. */
export const wireOfLists = 9

/** First version in which hosts know set, touch, fractions of a time to live, clear and locks. */
export const wireOfSetsAndLocks = 10

/** First version in which partitions move as they are stored. */
export const wireOfParcels = 11

/** First version in which hosts can be declared dead, answer a restore's questions about purges, and keep eras. */
export const wireOfRecovery = 12

/** First version in which groups keep their positions, threads list ranges of keys, and hosts reply to any inbox prefix. */
export const wireOfGroupsAndRanges = 13

/** First version in which several hosts join in one change of the ring, and the cluster heals itself. */
export const wireOfJointJoinsAndHealing = 14

/** First version in which lists of changes are stored, and groups lend keys. */
export const wireOfStoredLists = 15

/** First version in which a datacenter can be closed to writes, to hand its data over. */
export const wireOfHandovers = 15

/** First version in which hosts accept the pointers of jobs. */
export const wireOfJobs = 16

/** First version in which plain writes keep a key's jobs, and hosts tell bookkeeping from a program's writes. */
export const wireOfEnvelopes = 17
/** From this version on, a group skips a number in its replies to a member if another member has had changes. */
export const wireOfSkippedNumbers = 17

/** First version in which exchanges compare a window of keys at a time. */
export const wireOfWindows = 18

/** First version in which a feed may send a list only that list's own mark. */
export const wireOfOwnMarks = 18

/** First version in which a list tells a feed its end, and checks the consumer's lead. */
export const wireOfLeads = 18

/** First version in which names, not uids, decide where the autoscaler runs. */
export const wireOfScalerByName = 18

/** First version in which a data thread tells by which properties it serves a bucket. */
export const wireOfServedProperties = 18

/** First version in which a compaction can turn packing on or off. */
export const wireOfPacking = 18

/** First version in which writes travel to other datacenters in pages. */
export const wireOfPages = 19

/** First version in which an operator can end all lists of changes. */
export const wireOfFeedResets = 19

/** Ring keepers take `degraded`, and coordinators bypass such a host. */
export const wireOfDegradedHosts = 19

/** First version whose hosts answer the request `repair-datacenters`. */
export const wireOfDatacenterRepairs = 19

/** First version in which a retry or cancellation of all jobs can be limited to the parked or the failing ones. */
export const wireOfJobStates = 19

/** First version in which changes of the ring are checked for room, and for a newcomer's zone and datacenter. */
export const wireOfCheckedChanges = 21

/** First version in which a compaction can divide the table. */
export const wireOfParts = 21

/** First version in which three hosts can heal to two. */
export const wireOfHealingToTwo = 23

/** First version in which the fingerprint of an operation also matches if its objects have their members in another order. */
export const wireOfMemberOrder = 23

/** First version in which the request `keys` has the member `rounds`. */
export const wireOfRounds = 23

/** First version in which the release of a lock has a subject of its own, whatever its name. */
export const wireOfReleaseSubjects = 23

/** First version in which owners accept a last-write-wins write that is only a fine step later than their version. */
export const wireOfFineSteps = 24

/** First version in which plain and consistent buckets accept the operation `count`. */
export const wireOfCounts = 24

/** First version in which the replacement of a dead host overtakes other changes, and a successor's row says what it waits for. */
export const wireOfSuccessors = 24

/** First version in which a transfer has further sources if a dead host gains the partition, or may have gained it. */
export const wireOfDeadHeirs = 24

/** First version in which a vnode answers `read-floors`. */
export const wireOfFloorReports = 24

/** First version in which every host that removes an identity to make way for a later one marks its row as superseded. */
export const wireOfSupersededRows = 24

const rangeSuffix = /[+.]wire\.([0-9]{1,6})-([0-9]{1,6})$/
const defaultRange: WireRange = Object.freeze({ least: 1, most: 1 })

/** The version text of a row. @param release the version of the package */
export function versionWithRange(release: string, { least, most }: WireRange = wireRange): string {
  return `${release}${release.includes('+') ? '.' : '+'}wire.${least}-${most}`
}

/** The release part of a row's version text. */
export function releaseOf(version: string): string {
  return version.replace(rangeSuffix, '')
}

/** The range in a row's version text; if it is missing or invalid, just version 1. */
export function wireRangeOf(version: string): WireRange {
  const [, least, most] = rangeSuffix.exec(version) ?? []
  const range = { least: Number(least), most: Number(most) }
  return range.least >= 1 && range.least <= range.most ? range : defaultRange
}

/**
 * The protocol version that a cluster with these members uses.
 * @param versions version texts of all members that are not gone, since one that is down may come back
 * @returns undefined if there is no version that all of them support
 */
export function wireSpoken(versions: readonly string[]): number | undefined {
  if (versions.length === 0) return undefined
  const ranges = versions.map(wireRangeOf)
  const most = Math.min(...ranges.map(range => range.most))
  return ranges.every(({ least }) => least <= most) ? most : undefined
}

/**
 * Checks whether a host can be a member alongside the others.
 * @param version version text of its row
 * @param others version texts of the other members
 * @returns why not, and what to do; undefined if it can
 */
export function wireRefusal(version: string, others: readonly string[]): string | undefined {
  const spoken = wireSpoken(others)
  if (spoken === undefined) return undefined
  const { least, most } = wireRangeOf(version)
  const mismatch = `release ${releaseOf(version)} supports wire versions ${least} to ${most}, but the cluster uses ${spoken}`
  if (most < spoken) return `it is too old: ${mismatch}; install a newer release`
  if (least > spoken) return `it is too new: ${mismatch}; first upgrade the other hosts to a release that supports ${least}`
  return undefined
}

/** As `wireSpoken`, for hosts; 0 if there is no version that all of them support. */
export function wireOfAll(hosts: readonly { readonly version: string }[]): number {
  return wireSpoken(hosts.map(({ version }) => version)) ?? 0
}
