// test: quick
import t from 'tap'
import { StoreCore } from '../../../api/requests/store-core.ts'
import { Store } from '../../../api/client/store.ts'
import { EventQueue } from '../../../api/client/watches/event-queue.ts'
import { threadAddressOf } from '../../../bus/bus.ts'
import { add, type Cart, cartOf } from '../../../examples/cart/cart.ts'
import { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { crashesOf, startAll, watchRing } from '../repair/exchange-cluster.ts'

t.test(
  'examples/cart: the network is cut in two, and customers shop on both sides → nothing is lost, and the next change merges',
  async t => {
    const cluster = new SimulatedCluster({ seed: 1, hosts: 4, partitions: 16 })
    const { clock, network, simulation } = cluster
    startAll(cluster)
    const views = watchRing(cluster)
    t.ok(simulation.runUntil(() => views.get('h1')?.hosts.filter(({ standing }) => standing === 'up').length === 4, 120_000, 500))

    /** @param host from which the device learns who is up */
    const cartsFrom = (device: string, host: string) => {
      const learn = (): void => {
        core.setView(views.get(host)!)
        clock.after(1_000, learn)
      }
      const core: StoreCore = new StoreCore({
        bus: network.bus(threadAddressOf(device, 'app')),
        clock,
        random: () => simulation.random.next(),
        view: views.get(host)!
      })
      learn()
      const none = () => Promise.reject(new Error('the cart needs no administration'))
      const ports = {
        core,
        clock,
        random: () => 0.5,
        admin: none,
        watch: () => new EventQueue<never>(1, () => {}),
        close: () => core.close()
      }
      return new Store(ports, { timeoutMs: 10_000, pairBytesMax: 10_240, inFlightMax: 16 }).bucket<Cart>('carts')
    }
    const run = async <T>(work: Promise<T>): Promise<T> => {
      const endMs = clock.now() + 30_000
      const state = { isOver: false }
      const over = (): void => void (state.isOver = true)
      work.then(over, over)
      while (!state.isOver && clock.now() < endMs) {
        await new Promise(resolve => setImmediate(resolve))
        if (!state.isOver) clock.step(endMs)
      }
      return work
    }

    const pause = (ms: number): void => void simulation.runUntil(() => false, ms, 500)

    const [phone, laptop] = [cartsFrom('phone', 'h1'), cartsFrom('laptop', 'h4')]
    await run(add(phone, 'alice', 'milk'))
    network.partition([
      ['phone', 'h1', 'h2'],
      ['laptop', 'h3', 'h4']
    ])
    // Hosts need a moment to notice whom they no longer reach.
    pause(15_000)
    await run(add(phone, 'alice', 'bread'))
    await run(add(laptop, 'alice', 'eggs'))
    network.heal()
    const everything = ['bread', 'eggs', 'milk']
    pause(30_000)
    t.strictSame(await run(cartOf(laptop, 'alice')), { articles: everything, versions: 2 })
    await run(add(laptop, 'alice', 'tea'))
    t.strictSame(await run(cartOf(phone, 'alice')), { articles: [...everything, 'tea'], versions: 1 })
    t.strictSame(crashesOf(cluster), [])
  }
)
