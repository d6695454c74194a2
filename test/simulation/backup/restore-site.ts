import { keyOfText, systemKeysEnd } from '../../../model/key.ts'
import { shownVersions } from '../../../model/mergeable/folded.ts'
import { mutationType } from '../../../model/mergeable/mutation.ts'
import { isDeleted, type Sibling } from '../../../model/versions/siblings.ts'
import { decodeSiblings, decodeSiblingsOrEmpty } from '../../../model/versions/siblings-codec.ts'
import type { SimulatedCluster, StoreWrite } from '../../../simulation/cluster/simulated-cluster.ts'
import { BackupOperator } from './backup-rig.ts'
import { servingCluster, type SimulatedClient } from '../serving-cluster.ts'

/** A cluster that purges tombstones soon, with its operator. Keys are named `bucket/key`. */
export class Site {
  readonly cluster: SimulatedCluster
  readonly client: SimulatedClient
  readonly operator: BackupOperator
  /** Records of users that any host has stored. */
  writes = 0

  constructor(seed: number, partitions = 8, hosts = 3) {
    const onWrite = ({ key, record }: StoreWrite): void => {
      if (record !== undefined && key > systemKeysEnd) this.writes++
    }
    const floors = { roundMs: 1_000, pauseMsMax: 3_000 }
    const serving = servingCluster({ seed, hosts, partitions, isRepairing: true, floors, uidFirst: 10 * seed, onWrite })
    this.cluster = serving.cluster
    this.client = serving.client
    this.operator = new BackupOperator(this.cluster)
  }

  /** An object is an operation on a typed value. */
  put(name: string, text: string, more: { readonly ttlSeconds?: number; readonly mode?: 'set' | 'touch' } = {}): void {
    const contentType = text.startsWith('{') ? mutationType : 'application/json'
    const reply = this.client.put('h1', keyNamed(name), text, undefined, {}, { contentType, ...more })
    if (reply?.kind !== 'written') throw new Error(`${name} was not written: ${JSON.stringify(reply)}`)
  }

  /** Deletes the keys, and waits until no host has a tombstone. */
  purge(names: readonly string[]): void {
    for (const name of names) this.client.delete('h1', keyNamed(name), { level: 'all' })
    const pairs = () => this.cluster.machines.flatMap(({ disk }) => [...disk.partitions()].flatMap(at => [...disk.pairs(at)!]))
    this.until(() => !pairs().some(([key, record]) => key > systemKeysEnd && isDeleted(decodeSiblings(record))))
  }

  versions(name: string): Sibling[] {
    const reply = this.client.get('h1', keyNamed(name))
    if (reply?.kind !== 'got') throw new Error(`${name} was not read: ${JSON.stringify(reply)}`)
    const shown = shownVersions(decodeSiblingsOrEmpty(reply.siblings), this.cluster.clock.host('h1').wallMs())
    return shown.toSorted((a, b) => Buffer.compare(a.value, b.value))
  }

  /** The values of each key, joined by spaces. */
  read(names: readonly string[]): string[] {
    return names.map(name =>
      this.versions(name)
        .map(({ value }) => Buffer.from(value).toString())
        .join(' ')
    )
  }

  async buckets() {
    return (await this.operator.during(this.operator.requests.begin())).buckets
  }

  /** Kills all hosts, and starts them again. */
  restart(meanwhile: (name: string) => void = () => {}): void {
    for (const { name } of this.cluster.machines) this.cluster.kill(name, false)
    for (const { name } of this.cluster.machines) meanwhile(name)
    for (const { name } of this.cluster.machines) this.cluster.start(name)
    this.cluster.clock.advance(10_000)
  }

  until(holds: () => boolean): void {
    if (!this.cluster.simulation.runUntil(holds, 400_000, 1_000)) throw new Error('the cluster did not settle')
  }
}

export function namesIn(bucket: string, count = 24): string[] {
  return Array.from({ length: count }, (_, at) => `${bucket}/k${at}`)
}

export function keyNamed(name: string) {
  return keyOfText(...(name.split('/') as [string, string]))
}
