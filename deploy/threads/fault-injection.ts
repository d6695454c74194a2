import type { Envelope } from '../../bus/bus.ts'
import { WrappedBus } from '../../bus/wrapped-bus.ts'
import type { Key } from '../../model/key.ts'
import type { Summary } from '../../model/repair/summary.ts'
import type {
  Completion,
  Durability,
  KeyPage,
  RecordStore,
  Recount,
  StoreFigures,
  StorePage
} from '../../storage/record-store.ts'
import { diskOperations, type FileOperations } from '../../storage/file-operations.ts'

/**
 * Faults that a test may inject into a thread of a running host. Only a host started with CARILLON_FAULTS=on accepts them, and
 * only from the process that started it.
 */
export type Fault =
  /** For a data thread: its next reads throw an unexpected error, and the vnode that reads crashes. */
  | { readonly kind: 'throw'; readonly times: number }
  /** For a data thread: this actor crashes, if it is running. */
  | { readonly kind: 'crash'; readonly actor: string }
  /** For a data thread: its next writes to the log find the disk full. */
  | { readonly kind: 'full'; readonly times: number }
  /** The thread ends, as after an uncaught error. */
  | { readonly kind: 'exit' }
  /** The thread's event loop blocks for ever. */
  | { readonly kind: 'block' }
  /** For a data thread: it receives messages, but everything that it sends is lost until this is switched off. */
  | { readonly kind: 'mute'; readonly isMute: boolean }

export interface FaultMessage {
  readonly thread: string
  readonly fault: Fault
}

/** The disk, with a number of writes that are still to fail. */
export class FaultyDisk {
  failures = 0
  readonly files: FileOperations = {
    ...diskOperations,
    write: (fd, buffer, from, length, position, done) => {
      if (this.failures === 0) return diskOperations.write(fd, buffer, from, length, position, done)
      this.failures--
      setImmediate(done, Object.assign(new Error('an injected fault'), { code: 'ENOSPC' }), 0)
    }
  }
}

/** A store that can be made to fail in ways that no real store should. */
export class FaultyStore implements RecordStore {
  readonly prefetcher: RecordStore['prefetcher']
  readonly #store: RecordStore
  readonly #disk: FaultyDisk
  #throws = 0

  constructor(store: RecordStore, disk: FaultyDisk) {
    this.#disk = disk
    this.#store = store
    this.prefetcher = store.prefetcher
  }

  isSettled(partition: number, key: Key): boolean {
    return this.#store.isSettled(partition, key)
  }

  read(partition: number, key: Key, isLast?: boolean): Uint8Array | undefined {
    if (this.#throws > 0) {
      this.#throws--
      throw new Error('an injected fault')
    }
    return this.#store.read(partition, key, isLast)
  }

  write(partition: number, key: Key, record: Uint8Array, durability: Durability, completion: Completion): boolean {
    return this.#store.write(partition, key, record, durability, completion)
  }

  erase(partition: number, key: Key, completion: Completion, recordBytes?: number): boolean {
    return this.#store.erase(partition, key, completion, recordBytes)
  }

  get failures(): number {
    return this.#store.failures
  }

  scan(...range: Parameters<RecordStore['scan']>): StorePage {
    return this.#store.scan(...range)
  }

  keys(...range: Parameters<RecordStore['keys']>): KeyPage {
    return this.#store.keys(...range)
  }

  makeRoom(): boolean {
    return this.#store.makeRoom()
  }

  summary(partition: number): Summary | undefined {
    return this.#store.summary(partition)
  }

  recount(partition: number, done: (outcome: Recount) => void): void {
    this.#store.recount(partition, done)
  }

  figures(): StoreFigures {
    return this.#store.figures()
  }

  close(): Promise<void> {
    return this.#store.close()
  }

  inject(fault: Fault): void {
    if (fault.kind === 'throw') this.#throws = fault.times
    else if (fault.kind === 'full') this.#disk.failures = fault.times
    else breakThread(fault)
  }
}

/** A thread's side of the bus that can be made to lose outgoing messages. */
export class FaultyBus extends WrappedBus {
  isMute = false

  override send(envelope: Envelope): boolean {
    return this.isMute || super.send(envelope)
  }
}

/** Ends or blocks the calling thread. */
export function breakThread(fault: Fault): void {
  switch (fault.kind) {
    case 'exit':
      process.exit(7)
      break
    case 'block':
      for (;;);
    case 'throw':
    case 'crash':
    case 'full':
    case 'mute':
      throw new Error(`the fault ${fault.kind} can be injected only into a data thread`)
  }
}
