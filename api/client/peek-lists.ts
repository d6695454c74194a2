import type { GetRequest, PeekAsked, PeekListRequest, QuorumOptions } from '../../actors/coordinator/coordinator-protocol.ts'
import type { Bus } from '../../bus/bus.ts'
import { limits } from '../../model/limits.ts'
import { IdTable } from '../../runtime/id-table.ts'
import type { Request } from './request.ts'
import type { Coordinator } from './routes.ts'
import type { TurnFlush } from './turn-flush.ts'

/** Once a list for one owner has this many questions, it is sent without waiting for the end of the turn. */
const earlySendSize = 32
/** Most lists that are remembered until their owner replies. */
const rememberedMax = 1024

interface PeekList {
  readonly owner: Coordinator
  readonly requests: Request[]
  readonly asked: PeekAsked[]
  readonly options: QuorumOptions
  readonly epoch: string
  timeoutMs: number
}

interface PeekListsOptions {
  readonly bus: Bus
  readonly flush: TurnFlush
  isInFlight(request: Request): boolean
  nextCorrelation(): number
}

/** Collects the questions that the gets of one turn have for the same owner, and sends them as one message. */
export class PeekLists {
  readonly #options: PeekListsOptions
  readonly #askCoordinator: (request: Request) => void
  /** Lists that are not sent yet. There are few, because the requests of a turn share owners. */
  #open: PeekList[] = []
  readonly #sent = new IdTable<readonly Request[]>()
  readonly #sendAll = (): void => {
    const lists = this.#open
    this.#open = []
    for (const list of lists) this.#send(list)
  }

  constructor(options: PeekListsOptions, askCoordinator: (request: Request) => void) {
    this.#options = options
    this.#askCoordinator = askCoordinator
  }

  add(owner: Coordinator, request: Request, slot: number, isDigest: boolean): void {
    const { key, options } = request.message as GetRequest
    const { epoch } = request.direct!
    let list = this.#open.find(each => each.owner === owner && takes(each, options, epoch))
    if (list === undefined) {
      if (this.#open.length === 0) this.#options.flush.before(this.#sendAll)
      list = { owner, requests: [], asked: [], options, epoch, timeoutMs: 0 }
      this.#open.push(list)
    }
    list.requests.push(request)
    list.asked.push({ key, slot, isDigest, number: request.correlation })
    if (request.timeoutMs > list.timeoutMs) list.timeoutMs = request.timeoutMs
  }

  /** Sends long lists early, so that owners can start while the turn continues. Call it between two gets. */
  sendMany(): void {
    for (const { asked } of this.#open) if (asked.length >= earlySendSize) return this.#options.flush.now()
  }

  /** An owner replied. @param number number of the list */
  answered(number: number): void {
    this.#sent.delete(number)
  }

  /** An owner did not receive the list, or refused it as a whole. @param number ignored if it belongs to no list */
  lost(number: number): void {
    const requests = this.#sent.get(number) ?? []
    this.#sent.delete(number)
    for (const request of requests)
      if (request.direct !== undefined && this.#options.isInFlight(request)) this.#askCoordinator(request)
  }

  #send({ owner, requests, asked, options, epoch, timeoutMs }: PeekList): void {
    const { bus, nextCorrelation } = this.#options
    const number = nextCorrelation()
    const { replyTo } = requests[0]!.message as GetRequest
    const message: PeekListRequest = {
      kind: 'peek-list',
      options,
      epoch,
      asked,
      replyTo: { ...replyTo, correlation: number } as never
    }
    // Some lists are never answered. Their gets were sent elsewhere long ago.
    if (this.#sent.size >= rememberedMax) this.#sent.clear()
    this.#sent.set(number, requests)
    if (!bus.send({ to: owner.to, lane: 'data', budgetMs: timeoutMs, traceparent: undefined, message })) this.lost(number)
  }
}

function takes({ asked, options, epoch }: PeekList, wanted: QuorumOptions, ring: string): boolean {
  const isAlike = options === wanted || (options.level === wanted.level && options.replicas === wanted.replicas)
  return isAlike && epoch === ring && asked.length < limits.peekListMax
}
