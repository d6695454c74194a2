import type { TableKey } from './table.ts'

const headerBytes = 24
const nodeHeaderBytes = 8
const [branchFlag, leafFlag] = [1, 2]
/** In a leaf: the value is on pages of its own. */
const overflowFlag = 1

/**
 * One page of the table's file, as it is on the disk.
 * @see LMDB, mdb.c: MDB_page_header, MDB_node
 */
export class TablePage {
  readonly #bytes: Buffer

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  get number(): number {
    return Number(this.#bytes.readBigUInt64LE(0))
  }

  /** The transaction that wrote the page. */
  get transaction(): number {
    return Number(this.#bytes.readBigUInt64LE(8))
  }

  get isBranch(): boolean {
    return (this.#bytes.readUInt16LE(18) & branchFlag) !== 0
  }

  /** Number of keys; 0 in a page that holds a large value. */
  get nodes(): number {
    return (this.#bytes.readUInt16LE(18) & (branchFlag | leafFlag)) === 0 ? 0 : this.#bytes.readUInt16LE(20) >> 1
  }

  keyOf(index: number): TableKey {
    const node = this.#nodeAt(index)
    return this.#bytes.latin1Slice(node + nodeHeaderBytes, this.#keyEndOf(node))
  }

  /** The page that a node leads to; undefined if the node holds its value itself. */
  childOf(index: number): number | undefined {
    const node = this.#nodeAt(index)
    if (this.isBranch) return this.#bytes.readUIntLE(node, 6)
    return (this.#bytes.readUInt16LE(node + 4) & overflowFlag) === 0 ? undefined : this.#bytes.readUIntLE(this.#keyEndOf(node), 6)
  }

  #nodeAt(index: number): number {
    return headerBytes + this.#bytes.readUInt16LE(headerBytes + 2 * index)
  }

  #keyEndOf(node: number): number {
    return node + nodeHeaderBytes + this.#bytes.readUInt16LE(node + 6)
  }
}
