import { levelOf, type MerkleTree } from '../../model/merkle-tree.ts'
import { differingChildren, encodeChildren } from '../../model/tree-codec.ts'
import type { TreeShown } from './backup.ts'
import { rootOf } from './record-trees.ts'

/** With more differing nodes than this, a partition is read completely. */
const nodesMax = 4_096

/**
 * Finds where an owner's tree differs from the one built from a cut's records.
 * @param ours a tree of the same depth
 * @param childrenOf asks the owner, in the format of `encodeChildren`
 * @returns nodes that cover all differing keys; undefined if there are too many
 */
export async function differingNodes(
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
