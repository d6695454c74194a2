/**
 * Every limit of the system, with its unit in its name. Anything over a limit is refused with an error, never dropped silently.
 */
export const limits = Object.freeze({
  /** Size of a key, in bytes. */
  keyBytesMax: 512,
  bucketNameCharactersMax: 64,
  /** Default limit on the size of key plus value, in bytes. A cluster may raise it up to `pairBytesCeiling`. */
  pairBytesDefault: 10 * 1024,
  pairBytesCeiling: 512 * 1024,
  contentTypeCharactersMax: 128,
  /** Users of a cluster. */
  usersMax: 512,
  /** User names that a cluster remembers, including those of removed users, so that no host brings them back. */
  userNamesMax: 8_192,
  /** Grants of one user. */
  grantsMax: 32,
  grantPrefixBytesMax: 128,
  /** Users in one request of a backup or restore. */
  backupUsersMax: 16,
  /** Longest time to live. A value with exactly this time to live never expires. */
  ttlSecondsMax: 2 ** 31,
  /** Sizes of values that are compressed. Smaller ones cost more than they save; larger ones would block the thread. */
  deflatedBytesMin: 512,
  deflatedBytesMax: 64 * 1024,
  /**
   * Share of one core that a host may spend on compressing records for the table, and how many unused milliseconds may
   * accumulate.
   */
  tableCompressionShareMax: 0.1,
  tableCompressionMsMax: 500,
  /** Concurrent versions of one key. A further blind write is refused; a merge of replicas never is. */
  siblingsMax: 64,
  /**
   * Size of all versions of one key with their metadata, in bytes. Applies to writes and merges like `siblingsMax`. Encoded as
   * base64 in JSON, they fit one message to a NATS client. 64 values of the default size fit.
   */
  keyRecordBytesMax: 672 * 1024,
  /** Entries (vector and cloud) in a context that a client sends. */
  contextEntriesMax: 1024,
  /** How far a client's context may move the stamp of a write ahead of its host's clock. A wrong time zone stays below this. */
  seenStampAheadMsMax: 24 * 3_600_000,
  /** Entries that the context of a hint may reach through writes made while all owners of the key were away. */
  fallbackEntriesMax: 512,
  /** Hints that one handoff has in flight at once. */
  handoffInFlightMax: 32,
  /** Rate limit of one handoff. */
  handoffBytesPerSecond: 16 * 1024 * 1024,
  /** Operations in flight above which a coordinator pauses taking in writes from other datacenters. */
  adoptsMax: 8_192,
  /** Keys that one data thread has in flight to another datacenter, however large its window is. */
  replicationInFlightMax: 4_096,
  /** Records in one page for another datacenter, and their bytes. A larger record travels alone. */
  replicationPageKeysMax: 128,
  replicationPageBytes: 64 * 1024,
  /** New writes that one data thread queues for another datacenter. Further ones are read from the disk later. */
  replicationQueueBytesMax: 2 * 1024 * 1024,
  /** Partitions that a host fetches at once. Each has one parcel in flight or in the log. */
  transferRunsMax: 8,
  /** Parcels that a host requests from one data thread at once. */
  transferReadsMax: 2,
  /** A parcel ends with the record that reaches either limit. Small parcels cost more CPU, and large ones delay requests. */
  parcelPairsMax: 2_048,
  parcelBytes: 320 * 1024,
  replicasMax: 16,
  partitionsMin: 8,
  partitionsMax: 65_536,
  /** Memory of one data thread for the keys of buckets that are listed often: by default, and at most. */
  keyIndexBudget: { memoryShare: 1 / 32, bytesMin: 16 * 1024 * 1024, bytesMax: 512 * 1024 * 1024 },
  keyIndexBytesMax: 2 * 1024 * 1024 * 1024,
  hostsMax: 4096,
  weightMin: 0.01,
  weightMax: 1000,
  /** Ring changes in one plan. */
  planChangesMax: 32,
  /** Longest wait before the cluster heals, and longest postponement: 30 days. */
  healAfterMsMax: 2_592_000_000,
  /** Range for the rate at which a host fetches data while a plan runs. */
  planBytesPerSecondMin: 1024,
  planBytesPerSecondMax: 1024 * 1024 * 1024 * 1024,
  /** Size of one bus message, in bytes. Below the 1 MB that a nats-server accepts by default. */
  busMessageBytesMax: 1_000_000,
  /** Larger messages are split into pieces of this size. */
  pieceBytes: 256 * 1024,
  /** Size of a message sent in pieces, in bytes: the largest record that a store accepts, plus its envelope. */
  wholeMessageBytesMax: 49 * 1024 * 1024,
  /**
   * Incomplete messages that one thread holds: the size of their pieces in bytes, and their number. Above either, the oldest are
   * dropped.
   */
  piecesWaitingBytesMax: 64 * 1024 * 1024,
  piecedMessagesMax: 64,
  /** A batch is sent early once it reaches this size. */
  batchBytesMax: 60_000,
  batchMessagesMax: 512,
  /** Bytes of data messages in flight from one thread to another that has not acknowledged them. One message may exceed it. */
  creditBytesMax: 8 * 1024 * 1024,
  /** Bytes of messages queued at a thread for lack of credit, for all receivers together. Above it, messages are refused. */
  creditHeldBytesMax: 32 * 1024 * 1024,
  /** How long a message waits for credit at most. */
  creditWaitMsMax: 2_000,
  /** Interval at which a waiting thread asks for credit, and how many requests may go unanswered before its queue is refused. */
  creditAskMs: 50,
  creditAsksMax: 5,
  /** Writes that wait at a thread for the clocks of their senders, and the bytes of their frames. Further ones are refused. */
  undatedMessagesMax: 16_384,
  undatedBytesMax: 32 * 1024 * 1024,
  /** Bytes queued for a nats-server that does not read. Above it, sends are refused. */
  busPendingBytesMax: 64 * 1024 * 1024,
  /** Size of the hot-value cache of one data thread. */
  hotCacheBytesDefault: 16 * 1024 * 1024,
  hotCacheBytesMax: 16 * 1024 * 1024 * 1024,
  /** The read cache of an embedded store, with its index. */
  readCacheBytesDefault: 32 * 1024 * 1024,
  readCacheBytesMin: 4_096,
  readCacheBytesMax: 1024 * 1024 * 1024,
  /** Young generation of a data thread's heap, in MB. Most garbage of a request is dead before this much has accumulated. */
  youngHeapMbMax: 96,
  /** Most data threads of a host. */
  dataThreadsMax: 64,
  /** Reads in one message of a client that queries the owners directly. */
  peekListMax: 512,
  /** Open HTTP connections of one host. Each takes about 20 KB. */
  httpConnectionsDefault: 16_384,
  httpConnectionsMax: 1_000_000,
  /** Open connections to the port for operations. Probes, monitoring and consoles need few. */
  opsConnectionsMax: 1_024,
  /** Longest `http.drainMs`. With `httpFinishMsMax`, it leaves most of `patience.stopMs` to the rest of a stop. */
  httpDrainMsMax: 60_000,
  /** How long a stopping host waits for HTTP requests in flight. Higher: one slow client delays a stop for longer. */
  httpFinishMsMax: 10_000,
  /** Connections that a thread accepts from other threads and clients. */
  linkConnectionsMax: 4096,
  /** Subscriptions through which operators observe one thread. */
  linkWatchersMax: 8,
  /** Inboxes that one connection may subscribe to. */
  linkSubscriptionsMax: 1024,
  /** Size of a protocol line and of a message that a connection may send, as at a nats-server. */
  linkLineBytesMax: 4096,
  linkPayloadBytesMax: 1024 * 1024,
  /** Bytes queued for one connection. Above it, its messages go through the nats-servers. */
  linkPendingBytesMax: 16 * 1024 * 1024,
  /** How long the event of an accepted write waits to be batched with others, and how many events may wait. */
  eventWaitMs: 5,
  eventsWaitingMax: 256,
  /** Followed buckets of one data thread. It may have the spare ones too, while it finds out which lists groups need. */
  listsMax: 4_096,
  listsSpare: 2_048,
  /** Bytes of the latest changes and their records that one data thread keeps in memory for change feeds. */
  changeRecordsBytesMax: 8 * 1024 * 1024,
  /** Notes that are added to a list between two writes of its head. */
  notesUnsavedMax: 16_384,
  /** A list of the next keys to expire has room for this share of the records that its scan reads. Lower: more scans. */
  expiriesHeldShare: 1 / 4,
  /** A data thread has room for at least this many such keys: once to erase them, and once more while it has feeds. */
  expiriesHeldMin: 65_536,
  /** Memory of one data thread for each of those two, and for its deleted keys. Scans find the keys that do not fit. */
  keyListBudget: { memoryShare: 1 / 64, bytesMin: 16 * 1024 * 1024, bytesMax: 256 * 1024 * 1024 },
  /** Change feeds that one data thread serves, and the bytes that all of them together use to remember what they delivered. */
  feedsMax: 256,
  feedMemoryBytes: 64 * 1024 * 1024,
  /** Groups of consumers whose positions one datacenter keeps. */
  groupsMax: 1_024,
  /** Bytes of changes that wait for one consumer. Its feed reads no further meanwhile. */
  feedWaitingBytes: 512 * 1024,
  /** Bytes and changes in one message of a feed. A larger record is sent alone. */
  feedPageBytes: 128 * 1024,
  feedChangesMax: 1_000,
  /** Records that a feed reads at once. */
  feedReadsMax: 512,
  /** How long a feed waits for its consumer to come back, and the longest time that a request for changes may wait. */
  feedIdleMsMax: 30_000,
  feedWaitMsMax: 30_000,
  mailboxDataDefault: 4096,
  mailboxControlMax: 65_536,
  /** An actor that has this many timers and slices refuses messages instead of postponing them. */
  postponedPerActorMax: 512,
  /** Messages that one actor handles before the next actor gets its turn. */
  actorTurnMessagesMax: 64,
  /** Default length of a scheduler turn before it yields to the event loop, in milliseconds. */
  schedulerTurnMsMax: 5,
  /** The same for a data thread. A turn that is cut short splits its batches and its flush: see decision 53. */
  dataTurnMsMax: 20,
  actorsPerThreadMax: 200_000,
  timersPerActorMax: 65_536,
  /** Calls of `ask` that wait for their replies on one thread. */
  asksPerThreadMax: 65_536,
  requestTimeoutMsDefault: 2_000,
  /** The same for a shared store, whose requests wait while another process takes over. */
  sharedTimeoutMsDefault: 10_000,
  requestTimeoutMsMax: 60_000,
  /** Requests that one coordinator has in flight and not yet answered. */
  coordinatorRequestsMax: 16_384,
  /**
   * Operations of one coordinator in flight, including answered requests that still expect acknowledgements from slow replicas.
   */
  coordinatorOperationsMax: 65_536,
  /** Requests queued at one coordinator; replies of replicas have a queue of their own. */
  coordinatorMailboxMax: 32_768,
  coordinatorRepliesMax: 65_536,
  /** Bytes of values in writes that one coordinator has in flight. */
  coordinatorBytesMax: 128 * 1024 * 1024,
  /** Requests for one key of a consistent bucket that are decided together. */
  decidedTogetherMax: 256,
  /** Increments of one key of a plain bucket that share a read and a write. */
  countedTogetherMax: 256,
  /** Keys of consistent buckets whose last write one coordinator remembers as unsettled. */
  unsettledKeysMax: 65_536,
  /** Expired values of consistent buckets on which one coordinator remembers a vote. */
  votedExpiriesMax: 65_536,
  /** Range of a lock's time to live, and how many held locks one coordinator times. */
  lockSecondsMin: 0.1,
  lockSecondsMax: 86_400,
  locksTimedMax: 65_536,
  /** How long a job stays with a worker that no longer renews its lease. */
  jobLeaseMs: 10_000,
  /** The pause after a job's first failure, and the longest. It doubles with each attempt. */
  jobPauseMsFirst: 1_000,
  jobPauseMsMax: 3_600_000,
  /** Size of the error that a job keeps, as JSON. */
  jobErrorBytesMax: 200,
  /** Pointers of a bucket that an operator's count follows: this many whose time has come, and as many failing and parked ones. */
  jobsCountedMax: 1_000,
  /** Pointers of the next hour among which that count looks for failing jobs. */
  jobsAheadMax: 10_000,
  /** Requests in one list of a coordinator, and other threads that it asks. Each is a bit of a small integer. */
  listRequestsMax: 30,
  /** Bytes of values after which a list takes no more writes. */
  listBytesMax: 64 * 1024,
  /** Age from which a list's acknowledgements stop waiting for its other writes. Checked every 50 ms. */
  listWaitMs: 10,
  /** Reads of one data thread that wait for a prefetch. Further ones read the disk on the thread itself. */
  coldReadsMax: 1_024,
  /** Keys that one coordinator shows as hot. */
  hotKeysMax: 128,
  /** Rate below which no key is hot, in reads a second. */
  hotReadsPerSecondMin: 64,
  /** A wait in a coordinator's mailbox that is considered normal, in milliseconds. */
  admissionTargetMs: 100,
  /** How long all requests may wait longer than the target before the coordinator refuses some. */
  admissionBurstMs: 250,
  /** A request that has waited this long is refused. */
  admissionWaitMsMax: 500,
  /** In a burst, a request may also wait for as long as it still has until its deadline, but no longer than this. */
  admissionPatienceMsMax: 5_000,
  /** How long a coordinator stays alert after an overload. */
  admissionAlertMs: 2_000,
  /** A NATS door keeps as many requests in flight as it serves in this time, and at least this many. */
  inFlightPeriodMs: 100,
  inFlightRequestsMin: 256,
  /** Callers that a NATS door tells apart in an overload, and names that it has seen only once. All others count as one caller. */
  callersMax: 4_096,
  strangersMax: 16_384,
  /** Hedges, hints and retries that one success earns for hosts that are merely busy, and how many can be saved up. */
  repeatsPerSuccess: 0.005,
  repeatsSavedMax: 64,
  /** Requests a second that each sender gives a new thread at first, how soon that doubles, and when the limit ends. */
  slowStartPerSecond: 100,
  slowStartDoublingMs: 3_000,
  slowStartMs: 30_000,
  /** When a client may retry a request that was refused for overload. */
  overloadRetryMs: 100,
  /**
   * How long after its deadline an attempt may still begin, since a host does not count the shortest time in transit. Higher: what
   * waits for a doubtful attempt takes longer. Lower: on a distant link, that wait may end too early.
   */
  lateMarginMs: 250,
  /**
   * How long a host may work on a step of a restore, or on the checks before a change of properties. Higher: after a host's failure,
   * a restore ends later. Lower: slow steps fail.
   */
  adminStepMsMax: 30_000,
  /** Highest rate limit that a bucket or a client can be given, in requests a second. */
  requestsPerSecondMax: 10_000_000,
  /** The same for bytes per second, requests in flight, and open feeds. */
  bytesPerSecondMax: 1024 * 1024 * 1024 * 1024,
  requestsInFlightMax: 1_000_000,
  watchersMax: 100_000,
  /** Clients for which one door tracks rates separately. */
  ratedClientsMax: 16_384,
  /** Requests that one client has in flight. */
  clientRequestsMax: 16_384,
  /** Calls of one program that are in flight or wait for room, and the bytes of their values. */
  clientCallsMax: 131_072,
  clientCallBytesMax: 256 * 1024 * 1024,
  /** Most stores that are open on one embedded host, in all processes together. */
  embeddedStoresMax: 512,
  logSegmentBytes: 16 * 1024 * 1024,
  logBatchBytesMax: 4 * 1024 * 1024,
  /** Bytes in the memory table above which writes are refused until the table writer has caught up. */
  memoryTableBytesMax: 128 * 1024 * 1024,
  /** Share of that which transfers may fill. */
  bulkMemoryShare: 3 / 16,
  listPageMax: 1_000,
  batchOperationsMax: 1_000,
  /** Size of the reply to a batch over HTTP, in bytes. */
  batchReplyBytesMax: 64 * 1024 * 1024,
  decodeDepthMax: 64,
  crashHistoryMax: 16,
  /** The longest pause before an actor below `services` restarts. */
  serviceRestartMsMax: 2_000,
  /** Repair jobs that run at once on one host. */
  workersMax: 4,
  /** Single dots that a key's context may collect from a thread that waits for a new epoch. */
  brokenEpochDotsMax: 256,
  /** Damaged records that one vnode tracks at once. */
  quarantineMax: 1_024,
  /** Keys in a window of an exchange, and their bytes. A window that writes have made four times as large is dropped. */
  windowKeys: 4_096,
  windowBytes: 512 * 1024,
  /** Keys in one listing of tree nodes, in an exchange without windows. */
  treeListMax: 8_192,
  /** Writes whose keys a data thread remembers, so that an exchange need not scan for them. */
  recentKeys: 32_768,
  /** Bytes of records in one message of an exchange. The last record may exceed it. */
  exchangeBatchBytes: 128 * 1024,
  /** Largest record that a backup or restore sends in one piece. Encoded as base64, it fits a bus message. */
  backupRecordBytesMax: 700_000,
  /** Records in one request of a restore. */
  restoreRecordsMax: 256,
  /** Partitions that one request opens or closes for a restore. */
  restorePartitionsMax: 256,
  /** Receipts of backups and restores that a host keeps. Those of the oldest cuts go first. */
  receiptsMax: 4_096,
  /** Counters by which a vnode remembers, bucket by bucket, what it has purged. */
  purgeEntriesMax: 1_024,
  /** Exchange requests of other hosts that one host serves at once. */
  exchangesServedMax: 64,
  /** Former members for which one host still tracks hints. */
  workOrphansMax: 256,
  /** Membership updates in one gossip message, and the heartbeats sent along with them. */
  gossipNewsMax: 24,
  gossipBeatsMax: 6,
  /** Removed bucket properties that are remembered, so that a host that was away does not restore them. */
  bucketRemovalsMax: 1_024,
  /** Rows of members in one message, about 120 bytes each. */
  gossipRowsMax: 256,
  /** Newcomers that one joining host takes into its group. One that is dropped and comes back counts again. */
  companionsMax: 31,
  /** Probes that one host has in flight, including those for other hosts and for suspects. */
  gossipProbesMax: 1_024,
  /** Longest CPU profile of a thread. A host records one at a time. */
  profileSecondsMax: 60,
  /** Functions listed in the table of a profile. */
  profileRowsMax: 500,
  /** Size of a profile's file, in bytes. */
  profileBytesMax: 32 * 1024 * 1024,
  /** Bytes of a profile's file in one message. */
  profilePieceBytes: 256 * 1024,
  /** How long the last profile is kept, in milliseconds. */
  profileKeptMs: 600_000,
  /** Longest watch of one actor's messages, and how many watches one thread runs or keeps. */
  watchSecondsMax: 60,
  watchesMax: 8,
  /** Messages that a watch lists, and how many of them one reply contains. */
  watchedMessagesMax: 1_000,
  watchedMessagesPage: 200,
  /** Longest suspension of an actor. */
  suspensionSecondsMax: 300,
  /** Longest recording of actors, and the range and default of its size, in bytes. */
  recordingSecondsMax: 3_600,
  recordingBytesMin: 1024 * 1024,
  recordingBytesDefault: 64 * 1024 * 1024,
  recordingBytesMax: 512 * 1024 * 1024,
  /** How long the last recording is kept, in milliseconds. */
  recordingKeptMs: 600_000,
  /** How long the result of a watch is kept, in milliseconds. */
  watchKeptMs: 60_000,
  /** Interval between two samples of a host's figures, and how many it keeps: those of the last hour, in 60 KB. */
  historyIntervalMs: 10_000,
  historySamplesMax: 360,
  /**
   * Requests that one coordinator keeps for `carillon slow`: the latest slow ones, the latest that failed, and the slowest within
   * the last `slowestRequestsMs`.
   */
  slowRequestsKept: 64,
  failedRequestsKept: 32,
  slowestRequestsKept: 16,
  slowestRequestsMs: 3_600_000,
  /** Slow requests of lists that one coordinator describes in a second. */
  slowListedPerSecond: 16,
  /** Traced requests whose replicas one coordinator follows after the reply. Above it, spans are exported with what is known. */
  tracedRequestsMax: 1_024,
  /** Spans that one thread keeps for the trace receiver, and how many it sends at once. */
  spansWaitingMax: 4_096,
  spansBatchMax: 512,
  /** How long spans are collected, how long the receiver may take, and the pause after it failed, in milliseconds. */
  spansIntervalMs: 1_000,
  spansSendMsMax: 5_000,
  spansPauseMs: 10_000,
  /** Requests in one answer about slow requests. */
  slowRequestsListedMax: 200,
  /** Shortest interval that is measured for a live display. */
  historyLiveMsMin: 2_000,
  /** Log lines that a host keeps in memory, and their characters. Beyond either, the oldest are dropped. */
  logLinesMax: 2_000,
  logCharactersMax: 1024 * 1024,
  /** Characters of a line's text, of one of its fields, and of all its fields. Longer ones are kept only in part. */
  logTextCharactersMax: 2_000,
  logFieldCharactersMax: 4_000,
  logFieldsCharactersMax: 8_000,
  /** Size of an audit file, and how many files of each kind are kept. Beyond that, the oldest is deleted. */
  auditFileBytesMax: 512 * 1024,
  auditFilesMax: 16,
  /** Audit entries that wait to be written to disk. */
  auditWaitingMax: 1_000,
  /** Audit entries in one answer. */
  auditEntriesShownMax: 1_000,
  /** When the count of a repeated log line is written for the first time, and how often after that. */
  logRepeatMsMin: 10_000,
  logRepeatMsMax: 60_000,
  /** Kinds of lines whose repetitions are counted at once. */
  logKindsMax: 256,
  /** Longest duration of a temporary change of a part's log level. A change without a duration lasts until the host stops. */
  logLevelMsMax: 7 * 86_400_000,
  /** Log lines in one answer, their characters per host, and the total size of the answer in bytes. */
  logLinesShownMax: 1_000,
  logFoundCharactersMax: 256 * 1024,
  logAnswerBytesMax: 768 * 1024,
  /** Largest cluster in which hosts report all their connections. In a larger one, they report only the broken ones. */
  reachWholeHostsMax: 128,
  /** Clients whose load one thread counts by name; the load of all others is added up. */
  clientsCountedMax: 256,
  /** Buckets and keys whose requests one thread counts by name. */
  busyBucketsCounted: 64,
  busyKeysCounted: 128,
  /** Requests per interval whose keys a thread counts exactly. After that, it samples one request in `requestsOfSample`. */
  keysCountedExactly: 1_024,
  requestsOfSample: 16,
  /** Names that a host remembers for an hour: the busiest of the last minute, and those of the hour. */
  busiestKept: 32,
  /** Names that an answer lists for each of the two periods. */
  busiestShown: 20,
  /** Client names that a host looks up at its nats-server in each interval, and how many it remembers. */
  clientsAskedMax: 16,
  clientsKnownMax: 1_024,
  /**
   * Buckets whose requests are counted by name. The first `bucketsCountedFirst` always are, and at most `bucketsCountedMax` in
   * all. A later bucket qualifies if it gets `bucketRoundShare` of a round of `bucketRoundRequests` requests to unnamed buckets.
   */
  bucketsCountedFirst: 16,
  bucketsCountedMax: 32,
  bucketRoundRequests: 1_024,
  bucketRoundShare: 1 / 16
})
