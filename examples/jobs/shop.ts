import type { JobBucket, Store, WorkOptions } from '../../index.ts'

export interface Order {
  readonly email: string
  readonly status: 'placed' | 'paid' | 'cancelled'
}

export interface Mail {
  readonly to: string
  readonly text: string
}

/** Each mail has a name of its own. With a shared one, a receipt would replace a confirmation that is not sent yet. */
interface OrderJobs {
  confirmation: Mail
  receipt: Mail
  cancellation: Mail
  cancel: null
}

/** After a failure, a mail may come again with the same `id`. */
export type SendMail = (job: { readonly data: Mail; readonly id: string; readonly signal: AbortSignal }) => unknown

const paymentSeconds = 15 * 60

/** Takes orders, and cancels those that are not paid in time. Every call is safe to repeat, since it checks the order's status. */
export class Shop {
  readonly orders: JobBucket<Order, OrderJobs>

  constructor(store: Store) {
    this.orders = store.withJobs('orders')
  }

  async place(id: string, email: string): Promise<void> {
    await this.orders.update(id, (order, jobs) => {
      if (order !== undefined) return undefined
      jobs.set('confirmation', { to: email, text: `order ${id} is placed` })
      jobs.set('cancel', null, { delay: paymentSeconds })
      return { email, status: 'placed' }
    })
  }

  async pay(id: string): Promise<void> {
    await this.orders.update(id, (order, jobs) => {
      if (order?.status !== 'placed') return undefined
      jobs.cancel('cancel')
      jobs.set('receipt', { to: order.email, text: `order ${id} is paid` })
      return { ...order, status: 'paid' }
    })
  }

  /** Runs jobs until `options.signal` aborts. Any number of processes may do so. */
  work(send: SendMail, options: WorkOptions): Promise<void> {
    return this.orders.work(
      { confirmation: send, receipt: send, cancellation: send, cancel: job => this.#cancel(job.key) },
      options
    )
  }

  async #cancel(id: string): Promise<void> {
    await this.orders.update(id, (order, jobs) => {
      // A payment may have arrived since this job began.
      if (order?.status !== 'placed') return undefined
      jobs.set('cancellation', { to: order.email, text: `order ${id} is cancelled` })
      return { ...order, status: 'cancelled' }
    })
  }
}
