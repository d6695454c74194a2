import { type KeyClasses, classesHash, classesIn } from '../../actors/ring/key-classes.ts'
import { errorOf, isTemporaryError } from '../../api/client/errors.ts'
import { printable } from '../../api/wording.ts'
import { fault } from '../../model/fault.ts'
import type { Key } from '../../model/key.ts'
import { levelOf, type MerkleTree } from '../../model/repair/merkle-tree.ts'
import { NodeSet } from '../../model/repair/node-set.ts'
import { differingChildren, encodeChildren } from '../../model/repair/tree-codec.ts'
import { type Clock, pause } from '../../runtime/time/clock.ts'
import { WorkFailure } from '../work-failure.ts'
import type { CutBegun, PartitionOpened, TreeShown } from './backup.ts'
import type { BackupDirectory } from './backup-directory.ts'
import { type CutRequests, type PageWanted, pauseBetween } from './cut-requests.ts'
import type { Manifest, PartCut } from './manifest.ts'
import { recordsOfPart } from './part-records.ts'
import { type PartBase, PartWriter } from './part-writer.ts'
import { areRootsEqual, classesOfCut, RecordTrees, rootOf } from './record-trees.ts'
import { unseenIn, type WriteSurvey } from './write-survey.ts'

/** With more differing nodes than this, a partition is read completely. */
const nodesMax = 4_096

/**
 * Finds where an owner's tree differs from the one built from a cut's records.
 * @param ours a tree of the same depth
 * @param childrenOf asks the owner, in the format of `encodeChildren`
 * @returns nodes that cover all differing keys; undefined if there are too many
 */
async function differingNodes(
  theirs: TreeShown,
  ours: MerkleTree,
  childrenOf: (nodes: readonly number[]) => Promise<Uint8Array>
): Promise<readonly number[] | undefined> {
  if (rootOf(ours) === theirs.root) return []
  const found: number[] = []
  let nodes: readonly number[] = [0]
  while (nodes.length > 0) {
    if (levelOf(nodes[0]!) === theirs.depth) {
      found.push(...nodes)
      break
    }
    const { children, alike } = differingChildren(nodes, encodeChildren(ours, nodes), await childrenOf(nodes))
    // Only half of each hash was compared, so a difference may be below nodes that seem equal.
    found.push(...alike)
    nodes = children
    if (nodes.length + found.length > nodesMax) return undefined
  }
  return found
}

export interface PartTerms {
  readonly requests: CutRequests
  readonly directory: BackupDirectory
  readonly clock: Clock
  readonly begun: CutBegun
  /** The latest survey of the run; a new one if that is `outdated`. */
  readonly survey: (outdated: WriteSurvey | undefined) => Promise<WriteSurvey>
  readonly classes: KeyClasses
  /** Undefined: read and write everything. */
  readonly parent: Manifest | undefined
  readonly bucket: string | undefined
  /** Whether hosts may stay unread even if they could hold the only copy of a write. */
  readonly isPartial: boolean
  /** Upper limit for one partition. Below it, the budgets of the hosts set the pace. */
  readonly bytesPerSecond: number
  /** Milliseconds after which an unreadable partition is given up. */
  readonly patienceMs: number
  readonly signal: AbortSignal
  /** Called as records arrive. */
  readonly counted: (records: number, bytes: number) => void
  /** Called while a partition stays unreadable. */
  readonly waits: (why: string) => void
}

/** A partition with this many segments is rewritten in full, because a restore opens all its segments at once. */
const segmentsMax = 16
/** How often differing owners are compared again before all of them are read. */
const rechecksMax = 2
/** Failures of this many attempts are not worth a note. */
const quietAttempts = 3

/**
 * Reads one partition into segments. It reads a single owner if all roots are equal and no hints are waiting; otherwise it reads
 * and merges all of them.
 * @throws {WorkFailure} the partition cannot be read
 */
export async function backUpPart(terms: PartTerms, partition: number): Promise<PartCut> {
  const endMs = terms.clock.now() + terms.patienceMs
  let rechecks = 0
  let survey: WriteSurvey | undefined
  let outdated: WriteSurvey | undefined
  for (let attempt = 1; ; attempt++) {
    let why: string
    const isLast = terms.clock.now() >= endMs
    try {
      survey = await terms.survey(outdated)
      const undelivered = undeliveredIn(survey, partition)
      const opened = await terms.requests.open(partition)
      const unread = [...new Set([...opened.unread, ...survey.silent])]
      // Writes in flight make owners differ for a moment.
      const isBusy = opened.trees === null && unread.length === 0 && isEmpty(undelivered)
      if (isBusy && rechecks++ < rechecksMax) {
        await pauseBetween(terms.clock, 1)
        continue
      }
      const tooMany = unread.length > terms.begun.unread_max
      if (!tooMany || (isLast && terms.isPartial && opened.unread.length < opened.owners.length)) {
        const { away: _, ...part } = await readPart(terms, partition, opened, undelivered, unread)
        // A survey by an earlier release has not asked the other datacenters.
        const { away = unseenIn(terms.begun) } = survey
        return away.length === 0 ? part : { ...part, away }
      }
      why = `${unread.join(', ')} cannot be read, and may have the only copy of a write: start them, or use --partial`
    } catch (error) {
      if (!isTemporaryError(error)) throw error
      why = error.message
    }
    if (terms.signal.aborted) throw new Interrupted()
    if (isLast) throw new WorkFailure(`partition ${partition} could not be read: ${why}`)
    // Silent hosts may have returned or been removed, and those with hints may have left.
    outdated = survey
    if (attempt > quietAttempts) terms.waits(why)
    await pauseBetween(terms.clock, attempt)
  }
}

type Undelivered = Pick<PageWanted, 'hints' | 'owing'>

function undeliveredIn({ hints, owed = [] }: WriteSurvey, partition: number): Undelivered {
  return {
    hints: hints.flatMap(([keeper, target, partitions]) => (partitions.includes(partition) ? [[keeper, target] as const] : [])),
    owing: owed.flatMap(({ host, partitions }) => (partitions.includes(partition) ? host : []))
  }
}

function isEmpty({ hints, owing }: Undelivered): boolean {
  return hints.length + owing.length === 0
}

/** The work was interrupted by its signal. */
export class Interrupted extends Error {
  constructor() {
    super('interrupted')
    this.name = 'Interrupted'
  }
}

async function readPart(
  terms: PartTerms,
  partition: number,
  opened: PartitionOpened,
  undelivered: Undelivered,
  unread: readonly string[]
): Promise<PartCut> {
  const { begun, parent, bucket } = terms
  const readable = opened.owners.filter(owner => !opened.unread.includes(owner))
  const trees = isEmpty(undelivered) ? opened.trees : null
  const held = parent?.parts[partition]
  // If segments of the parent cut were deleted, the partition is read from the cluster again.
  const before = held !== undefined && (await terms.directory.has(held.segments)) ? held : undefined
  if (trees !== null && before !== undefined && parent !== undefined && bucket === undefined) {
    const isSameClasses = classesHash(classesOfCut(parent)) === classesHash(terms.classes)
    if (isSameClasses && areRootsEqual(before.trees, trees))
      return { ...before, isProven: true, isUnchanged: true, unread, isPartial: unread.length > begun.unread_max }
  }
  const from = trees === null ? readable : readable.slice(0, 1)
  const base = before === undefined ? undefined : await baseOf(terms, before, trees === null ? undefined : opened, from[0]!)
  const place = { partition, partitions: begun.partitions }
  const writer = new PartWriter(terms.directory, place, terms.classes, base?.base)
  const notRead = new Set(unread)
  let oversized = 0
  try {
    let after: Key | undefined
    do {
      if (terms.signal.aborted) throw new Interrupted()
      const startMs = terms.clock.now()
      const page = await terms.requests.page({
        partition,
        epoch: opened.epoch,
        after,
        from,
        bucket,
        pieces: true,
        below: base?.below,
        ...undelivered
      })
      checkPage(terms, page.oversized)
      oversized += page.oversized.length
      // The roots agreed without the damaged record: compare again, and read the other owners as well.
      if (page.corrupt.length > 0 && from.length < readable.length)
        throw errorOf(fault('unavailable', `${from.join(', ')} holds damaged records of partition ${partition}`))
      for (const name of page.corrupt) notRead.add(name)
      if (notRead.size > begun.unread_max && page.corrupt.length > 0 && !terms.isPartial)
        throw new WorkFailure(
          `${page.corrupt.join(', ')} hold damaged records of partition ${partition}, which may be the only copies: run carillon repair --wait first, or omit them with --partial`
        )
      let bytes = 0
      for (const pair of page.pairs) {
        await writer.add(pair)
        bytes += pair.key.length + pair.record.length
      }
      terms.counted(page.pairs.length, bytes)
      after = page.next
      const tookMs = terms.clock.now() - startMs
      const pauseMs = (bytes * 1_000) / terms.bytesPerSecond - tookMs
      if (pauseMs > 0) await pause(terms.clock, pauseMs)
    } while (after !== undefined)
    const figures = await writer.finish()
    const isProven = bucket === undefined && trees !== null && areRootsEqual(figures.trees, trees)
    const isPartial = notRead.size > begun.unread_max || oversized > 0
    return { partition, ...figures, isProven, isUnchanged: false, unread: [...notRead].sort(), isPartial }
  } catch (error) {
    await writer.abandon()
    throw error
  }
}

function checkPage({ isPartial }: PartTerms, oversized: readonly Key[]): void {
  if (oversized.length === 0 || isPartial) return
  const names = oversized.map(key => JSON.stringify(printable(key.slice(0, 80)))).join(', ')
  throw new WorkFailure(
    `the records of ${names} are too large to transfer: upgrade hosts that run 0.4.0 or older, merge their siblings, or use --partial`
  )
}

/** The parent's records, and which keys may have changed. @param opened undefined if any key may have changed */
async function baseOf(
  terms: PartTerms,
  before: PartCut,
  opened: PartitionOpened | undefined,
  host: string
): Promise<{ readonly base: PartBase; readonly below: readonly number[] | undefined }> {
  const { directory, begun } = terms
  const below = opened === undefined || terms.bucket !== undefined ? undefined : await changedBelow(terms, before, opened, host)
  const wanted = below === undefined ? undefined : new NodeSet(below)
  const base: PartBase = {
    segments: before.segments,
    records: recordsOfPart(directory, before, begun.partitions),
    isAsked: key => wanted?.has(key) !== false,
    isFolded: before.segments.length >= segmentsMax
  }
  return { base, below }
}

/**
 * Nodes of the owner's trees below which something differs from the parent cut; undefined if there are too many, or it is
 * unknown.
 */
async function changedBelow(
  terms: PartTerms,
  before: PartCut,
  { trees }: PartitionOpened,
  host: string
): Promise<readonly number[] | undefined> {
  const { directory, begun, classes, requests } = terms
  // A bucket's n is changing, or has changed since the backup began.
  if (classesIn(classes).length !== trees!.length) return undefined
  const ours = new RecordTrees(classes, Math.max(...trees!.map(({ depth }) => depth)))
  for await (const { key, record } of recordsOfPart(directory, before, begun.partitions)) ours.add(key, record)
  const nodes: number[] = []
  for (const tree of trees!) {
    const { partition } = before
    const own = ours.treeOf(tree.n)
    if (own === undefined) return undefined
    const found = await differingNodes(tree, own, asked => requests.children(partition, tree.n, host, asked))
    if (found === undefined) return undefined
    nodes.push(...found)
  }
  return nodes
}
