// test: own process, seconds 600
import t, { type Test } from 'tap'
import { read } from '../../project/checkout.ts'
import { fits, including } from '../../patterns.ts'
import { examplesOf } from '../examples/document-examples.ts'
import { type Contents, noContents, Shop } from './recovery-shop.ts'
import { RecoverySite } from './recovery-site.ts'

const [overview = '', ...sections] = read('docs/recovery.md').split(/^## /m)
const recipes = new Map(sections.map(section => [section.slice(0, section.indexOf('\n')), section]))

interface Scene {
  readonly t: Test
  readonly site: RecoverySite
  readonly shop: Shop
  /** The contents of the backup that was made before the first recipe. */
  readonly firstBackup: Contents
  /** Runs the recipe's code block with this index, and returns its output. */
  readonly follow: (block: number) => Promise<string>
}

/** For each heading of the page: cause the damage, follow the recipe, and adjust the model. Each goes on with the same cluster. */
type Chain = Record<string, (scene: Scene) => Promise<void>>

const lostHosts: Chain = {
  async 'Refill a host'({ site, shop, follow }) {
    await site.kill(2)
    await shop.work()
    await follow(0)
  },

  async 'Recover from a damaged log'({ t, site, shop, follow }) {
    const segments = () => site.endsWith(0, 'find data/host-2/log -name "*.log" -size +1')
    // The host may have just moved its whole log to the table.
    for (let isRunning = true; isRunning || (await segments()) === ''; isRunning = false) {
      if (!isRunning) await site.launch(2).then(() => site.allUp())
      await shop.work()
      await site.kill(2)
    }
    await site.run('for file in data/host-2/log/*.log; do head -c 4096 /dev/zero > "$file"; done')
    await site.launch(2)
    await site.untilLogged(2, 'has lost flushed writes')
    await site.allUp()
    t.match(await site.run('carillon doctor | cat'), /commit log was damaged/)
    await follow(0)
    t.notMatch(await site.run('carillon doctor | cat'), /commit log was damaged/)
  },

  async 'Replace a host'({ site, shop, follow }) {
    await site.kill(3)
    await shop.work()
    await follow(0)
  },

  // Two of the three disks that saw the first backup are already gone.
  async 'Resolve doubtful keys in a restore'({ t, site, shop, firstBackup, follow }) {
    await shop.untilPurged(firstBackup, 'orders')
    await shop.untilPurged(firstBackup, 'sessions')
    const refusal = await site.endsWith(1, 'carillon restore backups/shop')
    for (const text of ['doubtful: orders', 'doubtful: sessions', /cannot tell.*recovery\.md#resolve-doubtful-keys-in-a-restore/])
      fits(t, refusal, typeof text === 'string' ? including(text) : text)
    await shop.compare(t)
    await follow(0)
    shop.model.orders = { ...firstBackup.orders, ...shop.model.orders }
  },

  async 'Remove a host'({ t, site, shop, follow }) {
    t.match(await site.endsWith(3, 'carillon host --config host-3.yaml'), 'was removed')
    await site.run('rm -r data/host-3')
    await site.launch(3)
    await site.allUp()
    await site.kill(4)
    await shop.work()
    await follow(0)
  },

  async 'Recover from losing a majority of hosts'({ t, site, shop, follow }) {
    const onSurvivor = structuredClone(shop.model)
    await site.kill(1)
    await shop.work()
    await shop.backUp()
    await site.kill(2, 3)
    await site.launch(1)
    await site.untilDown(2, 3)
    t.match(await site.endsWith(1, 'carillon remove host-2'), '--accept-loss')
    await follow(0)
    await shop.compare(t, site, onSurvivor)
    await follow(1)
  }
}

const lostData: Chain = {
  async 'Start from snapshots'({ t, site, shop, follow }) {
    const inSnapshots = structuredClone(shop.model)
    await site.kill(1, 2, 3)
    await site.run('cp -Rp data snapshots')
    await site.found(3)
    // No tombstone is purged while a host is down, so the backup has the deletes too.
    await site.kill(3)
    await shop.work()
    await shop.backUp()
    await site.kill(1, 2)
    await site.run('rm -r data; mv snapshots data')
    await follow(0)
    await shop.compare(t, site, inSnapshots)
    await follow(1)
    t.match(await follow(2), 'the feeds were reset on all hosts')
  },

  async 'Bring back deleted keys'({ t, site, shop, follow }) {
    const backup = await shop.backUp()
    await site.run('carillon bucket drop orders --yes')
    await follow(0)
    await shop.compare(t)
    await shop.work()
    t.match(await follow(0), 'written as new values')
    shop.model.orders = { ...backup.orders, ...shop.model.orders }
  },

  async 'Undo bad writes'({ t, shop, follow }) {
    const backup = await shop.backUp()
    await shop.work()
    t.match(await follow(0), 'would be removed: orders')
    shop.model.orders = backup.orders
  },

  async 'Keep a standby'({ t, site, shop, follow }) {
    const standby = await RecoverySite.start(t, 1)
    site.variables['STANDBY'] = standby.servers
    for (let day = 0; day < 2; day++) {
      await shop.work()
      await follow(0)
      await shop.compare(t, standby)
    }
  },

  async 'Rebuild the cluster'({ t, site, shop, follow }) {
    const backup = await shop.backUp()
    await site.kill(1, 2, 3)
    await site.run('rm -r data')
    await site.found(1)
    await follow(0)
    await shop.compare(t, site, { ...noContents(), orders: backup.orders })
    // A purge shows that the floors have risen, which must not hide the other buckets from the second restore.
    const key = Object.keys(backup.orders).at(-1)!
    await site.run(`carillon delete ${key} --bucket orders`)
    delete shop.model.orders[key]
    await shop.untilPurged(backup, 'orders')
    await follow(1)
  },

  async 'Remove a host that died while joining'({ site, shop, follow }) {
    await site.launch(5, '--newcomers wait')
    for (const words of ['join host-5', 'throttle 1K', 'commit']) await site.run(`carillon ${words}`)
    await site.untilLogged(5, 'has started its part of a plan')
    await site.kill(5)
    await shop.work()
    await follow(0)
  },

  async 'Open the only copy'({ t, site, shop, follow }) {
    await site.stop(1)
    await site.run('cp -Rp data/host-1/log earlier-log')
    await site.found(1)
    await shop.work()
    await site.stop(1)
    await site.run('rm -r data/host-1/log; mv earlier-log data/host-1/log')
    t.match(
      await site.endsWith(1, 'carillon host --config host-1.yaml'),
      /come from different times.*recovery\.md#open-the-only-copy/
    )
    await follow(0)
  }
}

t.test('docs/recovery.md: each recipe → has a test, a row in the table, its losses and its end', async t => {
  t.same([...recipes.keys()].sort(), Object.keys({ ...lostHosts, ...lostData }).sort())
  for (const [title, text] of recipes) {
    t.match(overview, `| [${title}](#`)
    t.match(text, /\*\*Can be lost\*\*: .*\*\*Done when\*\*: /s, title)
  }
})

async function runChain(t: Test, chain: Chain): Promise<void> {
  const site = await RecoverySite.start(t, 3)
  const shop = new Shop(site)
  await shop.open()
  const firstBackup = await shop.backUp()
  for (const [title, play] of Object.entries(chain)) {
    await t.test(title, async t => {
      const blocks = examplesOf(recipes.get(title)!)
      const unused = new Set(blocks)
      const follow = async (index: number): Promise<string> => {
        unused.delete(blocks[index]!)
        let output = ''
        for (const line of blocks[index]!.code.split('\n')) output += await site.run(line)
        return output
      }
      await play({ t, site, shop, firstBackup, follow })
      t.same([...unused], [], 'all commands of the recipe were run')
      await shop.untilReplicated()
      await shop.compare(t)
    })
    if (!t.passing()) return
  }
  await shop.work()
  await shop.compare(t)
}

// Both chains mostly wait for timers of the hosts.
t.jobs = 2
t.test('docs/recovery.md: hosts are lost, and its commands are run → all data is as it says', t => runChain(t, lostHosts))
t.test('docs/recovery.md: data is lost, and its commands are run → all data is as it says', t => runChain(t, lostData))
