// test: slow, seconds 600
import { join } from 'node:path'
import { checkServerIdentity, type PeerCertificate } from 'node:tls'
import t from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { scaled } from '../../deploy/scale/actuator.ts'
import { kubernetesActuator } from '../../deploy/scale/kubernetes-actuator.ts'
import { read, writeTree } from '../project/checkout.ts'
import { startControlPlane, unlessKubernetes } from './control-plane.ts'
import { checkCommand, type Tree } from './deployment-files.ts'

/** The block of commands on a page of the manual that contains the words. */
function documented(page: string, words: string): string {
  const block = read(`docs/${page}.md`)
    .match(/(?<=```sh\n)[^`]*/g)
    ?.find(each => each.includes(words))
  if (block === undefined) throw new Error(`docs/${page}.md has no commands with "${words}"`)
  return block
}

const founding = documented('kubernetes', 'kubernetes/birth').replace(/^docker .*/, '')
const update = documented('upgrade', 'update.sh deploy/kubernetes/autoscale')

await t.test('Kubernetes, a real API server', { skip: unlessKubernetes }, async t => {
  const { home, server, shell, untilSucceeds } = await startControlPlane(t)
  const all = async (kind: string): Promise<Tree[]> =>
    JSON.parse(await shell(`kubectl get ${kind} -l app.kubernetes.io/name=carillon -o json`)).items
  const uids = async (): Promise<string[]> => (await all('pods,pvc')).map(({ metadata }) => `${metadata.name} ${metadata.uid}`)
  const replicas = async (): Promise<number> => (await all('statefulsets'))[0]!['spec'].replicas
  const setReady = (pod: string, status: 'True' | 'False'): Promise<string> => {
    const patch = { status: { phase: 'Running', conditions: [{ type: 'Ready', status }] } }
    return shell(`kubectl patch pod ${pod} --subresource status --patch '${JSON.stringify(patch)}'`)
  }
  const setMembers = (ordinals: number[]): Promise<string> =>
    shell(`echo '${JSON.stringify({ hosts: ordinals.map(each => ({ name: `carillon-${each}` })) })}' > hosts`)
  await setMembers([0, 1, 2])
  /** Runs commands, and meanwhile makes each new pod ready. @returns the most pods that were starting at once */
  const withKubelet = async (commands: string, unscheduled = ''): Promise<number> => {
    let [isDone, most] = [false, 0]
    const startPods = async (): Promise<boolean> => {
      const starting = (await all('pods')).filter(
        ({ status, metadata }) => status.phase === 'Pending' && metadata.name !== unscheduled
      )
      most = Math.max(most, starting.length)
      for (const { metadata } of starting) await setReady(metadata.name, 'True')
      return isDone
    }
    await Promise.all([shell(commands).finally(() => void (isDone = true)), until(commands, startPods, 200_000)])
    return most
  }

  await t.test('the manual’s founding → three pods pass the restricted policy, and none can found a second cluster', async t => {
    await withKubelet(founding)
    t.strictSame(
      (await all('pods')).map(({ spec }) => spec.containers[0].command),
      [undefined, undefined, undefined]
    )
  })

  await t.test('the manual’s backup → its pod is admitted; commands in pods use only names that any certificate has', async t => {
    await shell(`export STRICT=true\n${documented('backup', 'kubernetes/backup')}`)
    await shell('kubectl create job first --from cronjob/carillon-backup')
    await untilSucceeds('kubectl get pods -l job-name=first -o name | grep pod')
    const subjectaltname = /--san '(.*)'/
      .exec(founding)![1]!
      .split(',')
      .map(name => `DNS:${name}`)
      .join(', ')
    const commands = []
    for (const line of (await shell('cat executed')).split('\n')) {
      commands.push(await checkCommand(line.split(' -- carillon ')[1]!.split(' ')))
      t.equal(checkServerIdentity(/tls:\/\/(.*):/.exec(line)![1]!, { subjectaltname } as PeerCertificate), undefined, line)
    }
    t.same([...new Set(commands)], ['wait', 'user add'])
  })

  await t.test('the manual’s update while a pod is down, or the cluster cannot spare one → no pod is taken', async t => {
    const before = await uids()
    // As the manual of earlier releases left it.
    await shell(
      `kubectl patch sts carillon -p '{"spec":{"updateStrategy":{"type":"RollingUpdate","rollingUpdate":{"partition":0}}}}'`
    )
    await setReady('carillon-0', 'False')
    await t.rejects(shell(`WITHIN=4 ${update}`), /timed out after 4 s while waiting until all pods are ready/)
    await setReady('carillon-0', 'True')
    await t.rejects(shell(`touch unsafe\n${update}`), /not safe to stop carillon-2/)
    t.same(await uids(), before)
  })

  await t.test('the update is run again → one pod at a time; an update that would end autoscaling is refused', async t => {
    t.equal(await withKubelet(`rm unsafe\n${update}`), 1)
    await t.rejects(shell(update.replace('autoscale', 'base')), /would turn autoscaling off/)
    t.equal(await replicas(), 3)
    for (const { spec } of await all('pods,statefulsets')) t.match(JSON.stringify(spec), '"CARILLON_AUTOSCALE"')
  })

  await t.test(
    'the actuator, with the pods’ account → it grows, and deletes only the pod and claim of a host that left',
    async t => {
      await shell('mkdir account; cp ca.pem account/ca.crt; echo carillon > account/namespace')
      await shell('kubectl create token carillon > account/token')
      const scale = (ordinals: number[], left: string, statefulSet = 'carillon') => {
        const [members, present] = [ordinals.map(each => `carillon-${each}`), ordinals.length]
        const actuator = kubernetesActuator(() => ({ statefulSet, server, account: join(home, 'account') }))
        return scaled(actuator, { cluster: 'carillon', hosts: present + (left === '' ? 1 : 0), present, members, left, why: '' })
      }
      const before = await uids()
      t.match(await scale([0, 1, 2], '', 'another'), /with 403/)
      t.equal(await scale([0, 1, 2], ''), undefined)
      await untilSucceeds('kubectl get pod/carillon-3 pvc/data-carillon-3')
      t.match(await scale([0, 2, 3], 'carillon-1'), /only its highest-numbered pod/)
      t.equal(await replicas(), 4)
      await setReady('carillon-3', 'True')
      t.equal(await scale([0, 1, 2], 'carillon-3'), undefined)
      await until('its pod and claim are gone', async () => (await uids()).length <= before.length, 90_000)
      t.same(await uids(), before)
    }
  )

  await t.test(
    'pod 0 is lost with its node, and pod 4 finds none → once healed, the others are updated one at a time',
    async t => {
      const binding = { apiVersion: 'v1', kind: 'Binding', metadata: { name: 'carillon-0' }, target: { name: 'lost-node' } }
      await shell(`echo '${JSON.stringify(binding)}' | kubectl create --filename -`)
      await setReady('carillon-0', 'False')
      await shell('kubectl delete pod carillon-0 --wait=false; kubectl scale sts carillon --replicas 5')
      await untilSucceeds('kubectl get pod/carillon-3 pod/carillon-4')
      await setReady('carillon-3', 'True')
      await shell('kubectl rollout restart sts/carillon')
      const before = await uids()
      await setMembers([0, 1, 2, 3])
      await t.rejects(shell(`WITHIN=2 ${update}`), /waiting until all pods are ready: fix/)
      t.same(await uids(), before, 'no pod is taken while the lost one is a member')
      await setMembers([1, 2, 3])
      t.equal(await withKubelet(update, 'carillon-4'), 1)
      const kept = (await uids()).filter(each => each.startsWith('carillon-') && before.includes(each))
      t.strictSame(kept, before.slice(0, 1))
      t.equal(await shell('kubectl get pdb carillon --output jsonpath={.spec.maxUnavailable}'), '1')

      await shell(documented('kubernetes', '--force').replaceAll('carillon-1', 'carillon-0'))
      await until(
        'the manual’s commands have brought a new pod and a new claim',
        async () => (await uids()).filter(each => each.includes('carillon-0 ') && !before.includes(each)).length === 2,
        90_000
      )
    }
  )

  const zoneKey = 'topology.kubernetes.io/zone'
  const spread = (): Promise<string> =>
    shell(`kubectl get sts carillon -o 'jsonpath={.spec.template.spec.topologySpreadConstraints[*].whenUnsatisfiable}'`)
  /** Writes an overlay that changes the pods of another. @returns its folder */
  const overlay = (name: string, below: string, spec: Tree): string => {
    const metadata = { name: 'carillon', namespace: 'carillon' }
    const patch = JSON.stringify({ apiVersion: 'apps/v1', kind: 'StatefulSet', metadata, spec: { template: { spec } } })
    writeTree(home, {
      [`${name}/kustomization.yaml`]: JSON.stringify({ resources: [`../deploy/kubernetes/${below}`], patches: [{ patch }] })
    })
    return name
  }
  /** Some pods are not ready from here on, so an update that is accepted ends after it has applied its folder. */
  const accepted = /timed out after 1 s/
  const tryUpdate = (folder = 'deploy/kubernetes/autoscale', variables = ''): Promise<string> =>
    shell(`WITHIN=1 ${variables} deploy/kubernetes/update.sh ${folder}`)

  await t.test('an overlay with two constraints of one key was applied → the update leaves one, and so does base', async t => {
    await setMembers([0, 1, 2, 3, 4])
    const second = { maxSkew: 1, topologyKey: zoneKey, whenUnsatisfiable: 'DoNotSchedule' }
    const earlier = overlay('earlier', 'base', { topologySpreadConstraints: [second] })
    await shell(`kubectl delete sts carillon --cascade=orphan; kubectl apply -k ${earlier}`)
    t.equal((await spread()).split(' ').length, 2)
    await t.rejects(tryUpdate(), accepted)
    t.equal(await spread(), 'DoNotSchedule')
    await shell('kubectl apply -k deploy/kubernetes/base')
    t.equal(await spread(), 'ScheduleAnyway')
  })

  await t.test('two pods in one zone and none in another → the update is refused, unless that zone takes no pods', async t => {
    await shell('kubectl scale sts carillon --replicas 3')
    await untilSucceeds('kubectl get pod/carillon-1 pod/carillon-2')
    const nodes = ['a1', 'a2', 'b1', 'c1']
    const items = [
      ...nodes.map(name => ({
        apiVersion: 'v1',
        kind: 'Node',
        metadata: { name, labels: { [zoneKey]: name[0], pool: name === 'c1' ? 'other' : 'data' } }
      })),
      ...[0, 1, 2].map(at => ({
        apiVersion: 'v1',
        kind: 'Binding',
        metadata: { name: `carillon-${at}` },
        target: { name: nodes[at] }
      }))
    ]
    await shell(`echo '${JSON.stringify({ apiVersion: 'v1', kind: 'List', items })}' | kubectl create --filename -`)
    const uneven = /spread unevenly \(2 in a, 1 in b, 0 in c\)/
    await t.rejects(tryUpdate(), uneven)
    t.equal(await spread(), 'ScheduleAnyway', 'nothing was applied')
    await t.rejects(tryUpdate('deploy/kubernetes/base'), accepted)
    await t.rejects(tryUpdate(undefined, 'CHECK_ZONES=off'), accepted)
    await t.rejects(tryUpdate(overlay('selecting', 'autoscale', { nodeSelector: { pool: 'data' } })), accepted)
    await shell('kubectl taint node c1 reserved:NoSchedule')
    await t.rejects(tryUpdate(), accepted)
    for (const [key, outcome] of [
      ['reserved', uneven],
      [undefined, uneven],
      ['other', accepted]
    ] as const)
      await t.rejects(tryUpdate(overlay(`tolerant-${key}`, 'autoscale', { tolerations: [{ key, operator: 'Exists' }] })), outcome)
    await shell('kubectl taint node c1 --overwrite reserved=batch:NoSchedule slow:PreferNoSchedule')
    for (const [name, toleration, outcome] of [
      ['same', { key: 'reserved', value: 'batch', effect: 'NoSchedule' }, uneven],
      ['other-value', { key: 'reserved', value: 'web' }, accepted],
      ['other-effect', { operator: 'Exists', effect: 'NoExecute' }, accepted]
    ] as const)
      await t.rejects(tryUpdate(overlay(name, 'autoscale', { tolerations: [toleration] })), outcome, name)
    await shell(`kubectl label node b1 ${zoneKey}-`)
    await t.rejects(tryUpdate(), /the node b1 has no zone/)
    await shell(`${documented('kubernetes', 'ScheduleAnyway').trim()} --wait=false`)
    t.equal(await spread(), 'ScheduleAnyway')
  })
})
