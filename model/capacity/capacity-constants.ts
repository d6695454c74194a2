import { fileMemoryBytes, partsMax } from '../table-parts.ts'

/** A figure used by the estimate, with its source. */
export interface Constant {
  readonly value: number
  readonly unit: string
  readonly what: string
  /** The page, file or command that produced the figure. */
  readonly where: string
}

function constant(value: number, unit: string, what: string, where: string): Constant {
  return Object.freeze({ value, unit, what, where })
}

const batchMetrics = 'carillon_bus_messages_out_total ÷ carillon_bus_batches_out_total, 256 in flight'
const joins = 'joins with values of 100 to 1,000 bytes; bench/targets/much-data.ts and bench/beyond-memory.ts check it'
const beyondMemory = 'bench/beyond-memory.ts: writes of a join, less those of requests'
const spreadCommits = 'storage/table/record-writes.ts: spread'
const slowCores = 'carillon bench of 0.6.0 on an Intel Xeon; kept for slow cores, see docs/capacity.md'
const idleMeshes = 'meshes of 12 and 30 bare nats-servers'

/**
 * Every measured or counted figure of the capacity estimate. The command, its documentation and the cross-check all use these
 * values. Times depend on the machine on which they were measured; replace them with your own.
 */
export const capacityConstants = Object.freeze({
  pageBytes: constant(4_096, 'B', 'a page of LMDB', 'storage/table/table.ts, mdb_stat'),
  pageHeaderBytes: constant(16, 'B', 'header of a page', 'LMDB, mdb.c: PAGEHDRSZ'),
  nodeBytes: constant(10, 'B', 'header and pointer of a pair in a page', 'LMDB, mdb.c: NODESIZE and indx_t'),
  keyBytes: constant(
    10,
    'B',
    'overhead of a key: partition 2, bucket name 7, separator 1',
    'model/key.ts, storage/table/table.ts'
  ),
  ascendingFill: constant(
    0.91,
    '',
    'fill of a leaf if keys arrive in order but several writes are in flight',
    'docs/internals/storage.md, Measured: 187 B a pair of 169'
  ),
  splitFill: constant(
    0.95,
    '',
    'fill of a leaf relative to random inserts, since each batch is sorted',
    'docs/internals/storage.md, Measured: 263 B a pair of 169'
  ),
  recordBytes: constant(
    39,
    'B',
    'overhead of a value: header 6, and a key’s version with one vector entry, one dot, flags and time',
    'storage/records/record.ts, model/versions/siblings-codec.ts; test/model/capacity/capacity-constants.test.ts counts it'
  ),
  vectorEntryBytes: constant(
    10,
    'B',
    'each further replica that has created a version of the key',
    'model/versions/dot-codec.ts; counted by the same test'
  ),
  fencePages: constant(1, 'page', 'padding after each partition', 'docs/internals/storage.md, Formats'),
  copiesOfTouched: constant(2, '', 'batches whose freed pages cannot be reused yet', 'LMDB: pages are free two commits later'),
  segmentBytes: constant(16 * 1024 * 1024, 'B', 'a segment of the commit log', 'model/limits.ts: logSegmentBytes'),
  segmentSeconds: constant(5, 's', 'longest time until a segment is sealed', 'docs/internals/storage.md, The way of a write'),
  segmentsOnDisk: constant(
    5,
    '',
    'log files of a data thread: one open, one sealed, three spare',
    'docs/internals/storage.md: The log keeps up to three'
  ),
  logEntryBytes: constant(9, 'B', 'overhead of an entry in the log', 'docs/internals/storage.md, Formats'),
  flushesMax: constant(
    1_400,
    '/s',
    'flushes of a data thread’s log, beyond which writes share them',
    'bench/embedded.ts: flushed writes, one by one'
  ),
  flushShareMax: constant(
    1 / 3,
    '',
    'share of the allowed IOPS for flushes',
    'chosen: on a busy disk, more writes share a flush'
  ),
  commitPauseSeconds: constant(0.02, 's', 'pause between the commits of a segment', spreadCommits),
  commitsMax: constant(100, '', 'commits over which a segment is spread', spreadCommits),
  commitPairsMin: constant(16, '', 'pairs in such a commit, at least', spreadCommits),
  spreadLeavesMin: constant(2_048, '', 'leaves of a table from which segments are spread', spreadCommits),
  commitPages: constant(
    8,
    'pages',
    'written by each commit: roots, summaries and the list of free pages',
    'estimated; bench/capacity.ts checks it against the bytes written'
  ),
  dividedBytesMin: constant(2 ** 30, 'B', 'size from which a table divides, at least', 'deploy/disk/table-upkeep.ts'),
  dividedMemoryShare: constant(0.25, '', 'share of the memory from which it divides', 'deploy/disk/table-upkeep.ts'),
  partsMax: constant(partsMax, '', 'parts of a divided table, at most', 'model/table-parts.ts'),
  partBytes: constant(fileMemoryBytes, 'B', 'memory of a part, besides its largest commit', 'LMDB, mdb.c: mdb_env_open'),
  partCommitPairs: constant(51, '', 'scattered pairs in the smallest commit to a part', 'storage/table/table-commits.ts'),
  pageTableShare: constant(1 / 512, '', 'memory of the kernel for each byte of the table that is mapped', '8 bytes a page'),
  partCommitPages: constant(
    3,
    'pages',
    'written by each commit to a part, besides its tree',
    'counted: summary, free pages, meta page'
  ),
  partMemoryShare: constant(
    1 / 12,
    '',
    'share of the memory that a part should fit',
    'chosen: a backup reads four, in a third of it'
  ),
  sweepPages: constant(64, 'pages', 'read by one request of a sweep', 'storage/table/part-sweeper.ts'),
  scrubBytes: constant(
    8 * 2 ** 20,
    'B/s',
    'records that the scrub reads on each data thread',
    'the setting scrub.bytesPerSecond'
  ),
  heapBytes: constant(
    170e6,
    'B',
    'a host’s heaps, stacks and buffers under sustained load, with its nats-server, without the parts below',
    'bench/capacity.ts --keys 200000, less the other parts'
  ),
  youngHeapBytes: constant(
    64 * 1024 * 1024,
    'B',
    'young generation of a data thread’s heap: V8 holds two halves, each a third of its limit',
    'model/limits.ts: youngHeapMbMax'
  ),
  codeBytes: constant(
    60e6,
    'B',
    'programs and libraries mapped into memory',
    'RssFile of a bare node and nats-server: 34 and 9 MB; native modules more'
  ),
  hotCacheBytesMin: constant(
    16 * 1024 * 1024,
    'B',
    'hot-value cache of a data thread by default',
    'model/limits.ts: hotCacheBytesDefault'
  ),
  hotEntryBytes: constant(256, 'B', 'overhead of an entry in that cache', 'storage/hot-cache.ts: entryBytes'),
  memoryEntryBytes: constant(160, 'B', 'overhead of an entry in the memory table', 'storage/memory-table.ts'),
  memoryTableBytesMax: constant(
    128 * 1024 * 1024,
    'B',
    'largest memory table of a data thread',
    'model/limits.ts: memoryTableBytesMax'
  ),
  indexByteBytes: constant(
    1.7,
    'B/B',
    'key index for a byte of a random key; similar keys need far less',
    'docs/buckets.md: 60 B for a UUID'
  ),
  listEntryBytes: constant(
    17,
    'B',
    'overhead of a key in a list, whose blocks are half full: head 4, time 5, bucket 8',
    'model/deletes/key-list.ts'
  ),
  treeBytes: constant(1_024, 'B', 'the top of a partition’s Merkle tree, whatever its size', 'model/repair/summary.ts'),
  joinPairUs: constant(18, 'µs', 'time for a joining host to fetch a pair', joins),
  joinByteUs: constant(0.07, 'µs/B', 'extra time for each byte of key and value', joins),
  joinRequestBytes: constant(7_000, 'B', 'what a joining host stores for each request to its disk', beyondMemory),
  routeBytes: constant(370_000, 'B', 'a route of a nats-server', idleMeshes),
  putUs: constant(204, 'µs', 'CPU of a put over NATS, hosts and nats-servers, N=3, 100-byte values', slowCores),
  getUs: constant(99, 'µs', 'CPU of a get, the same, R=2', slowCores),
  putMessagesPerBatch: constant(7.6, '', 'bus messages in a NATS message on 3 hosts, puts', batchMetrics),
  getMessagesPerBatch: constant(9.2, '', 'the same, gets', batchMetrics),
  putByteUs: constant(
    0.01,
    'µs/B',
    'CPU of a byte of value beyond 100 on each replica, puts',
    'bench/storage.ts on an AMD EPYC: 13 and 22 µs at 256 in flight'
  ),
  getByteUs: constant(
    0.0026,
    'µs/B',
    'the same, for each replica that a get asks',
    'bench/storage.ts on Node 20: 3.5 and 5.8 µs'
  ),
  routeSecondUs: constant(85, 'µs/s', 'CPU of an idle route', idleMeshes),
  askAllShare: constant(1 / 16, '', 'share of gets that ask all owners', 'decision 16'),
  putBytes: constant(655, 'B', 'traffic of a put, N=3, three values of 100 bytes included', 'counted in the simulator'),
  getBytes: constant(342, 'B', 'traffic of a get, R=2, one value of 100 bytes included', 'counted in the simulator'),
  natsBytes: constant(90, 'B', 'overhead of a NATS message', 'its protocol lines, with subjects'),
  gossipBytes: constant(610, 'B/s', 'gossip of a host', 'bench/membership.ts'),
  loadFactor: constant(1.1, '', 'a host holds at most this multiple of its share, plus one partition', 'decision 2'),
  shareWanted: constant(30, '', 'partitions that a host, and if possible a data thread, should hold at least', 'decision 2'),
  partitionPairsWanted: constant(
    1e6,
    '',
    'pairs that a partition should hold at most',
    'chosen: a scan takes seconds, by bench/storage.ts'
  ),
  threadPartitionsMax: constant(
    1_024,
    '',
    'partitions that a data thread should hold at most',
    'chosen: four times as many as in the benchmarks'
  ),
  ringPlacesMax: constant(250_000, '', 'partitions × hosts at which the rings of a join take 250 ms', 'decision 65')
})

/** No formula uses these, but programs may read them from `carillon capacity --json`. */
export const unusedConstants = Object.freeze({
  batchUs: constant(54, 'µs', 'unused: one NATS message more', 'carillon bench on 3 and on 6 hosts'),
  routedUs: constant(8, 'µs', 'unused: more for one that goes by a route', 'decision 11'),
  nearHosts: constant(8, '', 'unused: near connections of a thread', 'decision 11')
})
