/** What data threads need to know about this host's disk space. The main thread measures it; coordinators read it. */
export interface HostRoom {
  /** Share of the disk in use, if that is above the high-water mark; otherwise 0. Clients may then only delete. */
  fullShare: number
}
