import { OperationFailure } from '../peers/target.ts'

export type Order = ReturnType<typeof orderOf>

/** What an application asks of a store. A call that does not take effect throws. */
export interface Calls {
  readonly get: (key: string) => Promise<Order | undefined>
  readonly set: (key: string, order: Order) => Promise<unknown>
  /** Reads the order, and writes it `revised` unless it has changed meanwhile. */
  readonly update: (key: string) => Promise<unknown>
  /** @returns the new count */
  readonly increment?: (key: string) => Promise<number>
  /** Takes a lock for `lockSeconds`, and releases it. */
  readonly lock?: (name: string) => Promise<unknown>
  readonly list?: (prefix: string) => Promise<readonly Order[]>
}

export interface System extends Calls {
  readonly version: string
  /** How long each kind of call must run until Node has compiled its code, if that is more than a client's. */
  readonly warmUpSeconds?: number
  /** Stores initial orders, if the system has a faster way than `set`. */
  readonly fill?: (keys: readonly string[]) => Promise<unknown>
}

export const lockSeconds = 10
export const ordersPerCustomer = 10

export function keyOf(index: number): string {
  return `user${Math.floor(index / ordersPerCustomer)}.order${index % ordersPerCustomer}`
}

/** About 275 bytes of JSON. */
export function orderOf(key: string, revision = 0) {
  return {
    key,
    revision,
    status: 'paid',
    email: 'alice@example.com',
    paidAt: '2026-05-04T08:30:00.000Z',
    shipTo: { street: '7 Tower Road', town: 'Loughborough', country: 'GB' },
    items: [
      { sku: 'pen', count: 2, cents: 625 },
      { sku: 'notebook', count: 1, cents: 1_190 }
    ]
  }
}

export function revised(order: Order): Order {
  return { ...order, revision: order.revision + 1 }
}

export function checkResult(isRight: boolean): void {
  if (!isRight) throw new OperationFailure('wrong_result', 'a call returned a wrong result')
}

export type CheckedCall = (key: string) => Promise<unknown>
export type CallName = keyof ReturnType<typeof checkedCalls>

/** The calls that are measured, each with a check of its result; undefined if the system lacks it. */
export function checkedCalls({ get, set, update, increment, lock, list }: Calls) {
  const read = async (key: string) => checkResult((await get(key))?.key === key)
  // Each set changes the value, since SQLite may skip a write that changes nothing.
  const write = (key: string) => set(key, orderOf(key, Math.floor(Math.random() * 1e4)))
  return {
    get: read,
    'one set in twenty calls': key => (Math.random() < 1 / 20 ? write(key) : read(key)),
    set: write,
    update,
    increment: increment && (async key => checkResult((await increment(`count.${key}`)) >= 1)),
    'lock and release': lock && (key => lock(`lock.${key}`)),
    'ten entries by prefix':
      list &&
      (async key => {
        const prefix = key.slice(0, key.indexOf('.') + 1)
        const orders = await list(prefix)
        checkResult(orders.length === ordersPerCustomer && orders.every(order => order.key.startsWith(prefix)))
      })
  } satisfies Record<string, CheckedCall | undefined>
}
