import t from 'tap'
import { type Key, systemKeysEnd } from '../../../model/key.ts'
import { decodeSiblings } from '../../../model/versions/siblings-codec.ts'
import { isDeflated } from '../../../model/versions/value-coding.ts'
import { faultKinds } from '../../../simulation/faults/fault-plan.ts'
import { runScenario } from '../../../simulation/run.ts'
import { drawScenario } from '../../../simulation/scenario.ts'
import type { SimulatedCluster } from '../../../simulation/cluster/simulated-cluster.ts'
import { workloadNames, workloads } from '../../../simulation/clients/workload.ts'

/** Whether the versions of each key are compressed, over all machines; both values if the forms differ. */
function formsOf({ machines }: SimulatedCluster): Map<Key, Set<boolean>> {
  const forms = new Map<Key, Set<boolean>>()
  for (const { disk } of machines) {
    for (const partition of disk.partitions()) {
      for (const [key, record] of disk.pairs(partition) ?? []) {
        if (key <= systemKeysEnd) continue
        const known = forms.get(key) ?? new Set()
        for (const { contentType, tombstone } of decodeSiblings(record).versions)
          if (!tombstone) known.add(isDeflated(contentType))
        forms.set(key, known)
      }
    }
  }
  return forms
}

/** A full batch is sent early, and compression changes when it is full. Large values would change the times. */
const smallValues = workloadNames.filter(name => !workloads[name].isLarge)

t.test('compression: replicas store the same versions in different forms → no violations, and the same messages', async t => {
  for (const seed of [21, 22, 23]) {
    const scenario = drawScenario({ seed, minutes: 0.1, faults: faultKinds, workloads: smallValues })
    const kinds = (mixesForms: boolean): { readonly messages: string[]; readonly mixed: number } => {
      const messages: string[] = []
      let cluster: SimulatedCluster | undefined
      const { violations } = runScenario(
        { ...scenario, mixesForms, encodes: false },
        {
          onMessage: ({ atMs, from, to, message }) => {
            // Later the scrub reads all records, and its pace depends on their size.
            if (atMs < scenario.untilMs) messages.push(`${atMs} ${from} ${to.address} ${message.kind}`)
          },
          onCluster: given => (cluster = given)
        }
      )
      t.same(violations, [])
      return { messages, mixed: [...formsOf(cluster!).values()].filter(forms => forms.size === 2).length }
    }
    const [plain, mixed] = [kinds(false), kinds(true)]
    t.equal(plain.mixed, 0)
    t.ok(mixed.mixed > 0, `${mixed.mixed} keys are stored in both forms`)
    t.ok(plain.messages.length > 3_000)
    const other = mixed.messages.find((line, index) => line !== plain.messages[index])
    t.equal(other, undefined, `seed ${seed}: the first message that differs`)
    t.equal(mixed.messages.length, plain.messages.length)
  }
})
