// test: soak, own process, seconds 240
import { randomBytes } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../../bench/targets/waiting.ts'
import { clusterFileIn } from '../../../deploy/disk/cluster-file.ts'
import { startHost } from '../../../deploy/host.ts'
import { isGone } from '../../../model/membership/membership.ts'
import { CarillonProcess } from '../carillon-process.ts'
import { temporaryDirectory } from '../cluster-rig.ts'
import { securedFiles, startHosts } from '../security/secured-rig.ts'

t.test(
  'healing: the founder returns, with TLS and encryption → it joins as an empty host, and its old data can be read',
  async t => {
    const storageKeys = randomBytes(32).toString('base64')
    const secured = (await securedFiles(t, ['127.0.0.1'])).optionsOf('127.0.0.1')
    const common = { ...secured, storageKeys, dc: 'west', partitions: 8, replicas: 2, healAfterMs: 1_000 }
    const [data, witness] = [temporaryDirectory(t), temporaryDirectory(t)]
    const hosts = await startHosts(t, [{ ...common, data }, { ...common, data: witness }, common])
    const untilUp = (count: number) =>
      until(
        `${count} hosts are up`,
        () => {
          const members = clusterFileIn(witness)
            .load()
            ?.members.filter(({ state }) => !isGone(state))
          return members?.length === count && members.every(({ standing }) => standing === 'up')
        },
        90_000
      )
    await untilUp(3)
    const bucket = (await hosts[1]!.store()).bucket<string>('notes')
    const keys = Array.from({ length: 40 }, (_, at) => `k${at}`)
    const patient = { timeoutMs: 30_000 }
    await Promise.all(keys.map(key => bucket.set(key, key, patient)))
    await hosts[0]!.stop()
    await untilUp(2)
    // With two replicas, deletes are refused until every thread has the new ring.
    const deletes = () => Promise.allSettled(keys.slice(10).map(key => bucket.delete(key, patient)))
    await until('the keys are deleted', async () => (await deletes()).every(({ status }) => status === 'fulfilled'), 60_000)

    const ports = { httpPort: 0, natsPort: 0, routePort: 0, monitorPort: 0 }
    hosts[0] = await startHost({ ...common, ...ports, name: 'h1', data, threads: 1, logLevel: 'error' })
    await untilUp(3)
    const again = (await hosts[0].store()).bucket<string>('notes')
    const found = await Promise.all(keys.map(key => again.get(key, patient)))
    t.same(
      found.flatMap(entry => entry?.value ?? []),
      keys.slice(0, 10)
    )

    const [copy = ''] = readdirSync(join(data, 'set-aside'))
    const listing = new CarillonProcess(t, ['keys', '--bucket', 'notes', '--data', join(data, 'set-aside', copy)], {
      CARILLON_STORAGE_KEYS: storageKeys
    })
    await listing.says(/k\d\d/)
    t.equal((await listing.ended).status, 0)
  }
)
