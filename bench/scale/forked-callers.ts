import { type ChildProcess, fork } from 'node:child_process'

/** Callers in a process of their own. They follow one order at a time, and reply to each. */
export class ForkedCallers<Order extends object> {
  /** Resolves once the process takes orders. */
  readonly ready: Promise<unknown>
  readonly #child: ChildProcess
  readonly #clusterName: string

  /** @param module calls `followOrders` */
  constructor(module: URL, clusterName: string, variables: NodeJS.ProcessEnv = {}) {
    this.#child = fork(module, { env: { ...process.env, ...variables }, serialization: 'advanced' })
    this.#clusterName = clusterName
    this.ready = this.#reply()
  }

  get pid(): number {
    return this.#child.pid!
  }

  order<Reply>(order: Order): Promise<Reply> {
    if (!this.#child.connected) return Promise.reject(this.#ended())
    this.#child.send(order)
    return this.#reply() as Promise<Reply>
  }

  stop(): void {
    this.#child.kill('SIGKILL')
  }

  #reply(): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const ended = (): void => reject(this.#ended())
      this.#child.once('exit', ended).once('message', reply => {
        this.#child.off('exit', ended)
        resolve(reply)
      })
    })
  }

  #ended(): Error {
    return new Error(`the callers of ${this.#clusterName} have ended: see their output above`)
  }
}

/** Runs in the forked process, which ends with its parent. */
export function followOrders<Order>(follow: (order: Order) => Promise<object>): void {
  process.on('message', (order: Order) => void follow(order).then(reply => process.send!(reply)))
  process.on('disconnect', () => process.exit())
  process.send!({})
}
