import type { Bucket, Store } from '../../index.ts'

export interface Payment {
  /** Unique among the payments of this customer. */
  readonly id: string
  readonly customer: string
  /** Negative for a refund. */
  readonly cents: number
}

export interface Account {
  readonly totalCents: number
  /** Number of payments in the total. */
  readonly payments: number
  readonly lastId: string
}

/**
 * Adds each payment to its customer's total exactly once, however often and however late it arrives. A counter would not do: it
 * remembers the ids of only 256 operations.
 *
 * Invariant: a payment is in the total if and only if it is the account's `lastId`, or has a receipt.
 */
export class Ledger {
  readonly accounts: Bucket<Account>
  readonly #receipts: Bucket<true>

  private constructor(store: Store) {
    this.accounts = store.bucket('accounts')
    this.#receipts = store.bucket('receipts')
  }

  /** Only the first call in a cluster needs the rights of an operator. */
  static async open(store: Store): Promise<Ledger> {
    const ledger = new Ledger(store)
    // In a plain bucket, two conditional writes may both succeed while a host fails.
    for (const bucket of [ledger.accounts, ledger.#receipts])
      if ((await bucket.properties()).type !== 'consistent') await bucket.configure({ type: 'consistent' })
    return ledger
  }

  /** Idempotent, also after a crash or an `indeterminate` write. @throws {StoreError} */
  async book({ id, customer, cents }: Payment): Promise<void> {
    // If another instance changes the account meanwhile, `update` calls this function again.
    await this.accounts.update(customer, async account => {
      if (account === undefined) return { totalCents: cents, payments: 1, lastId: id }
      if (account.lastId === id || (await this.#receipts.has(`${customer}/${id}`))) return undefined
      // The previous payment gets its receipt before the account forgets it.
      await this.#receipts.set(`${customer}/${account.lastId}`, true)
      return { totalCents: account.totalCents + cents, payments: account.payments + 1, lastId: id }
    })
  }
}
