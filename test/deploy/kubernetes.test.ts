// test: gate
import { execFile } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { parse, parseAllDocuments } from 'yaml'
import { readConfigurationFile } from '../../deploy/configuration/configuration-file.ts'
import { kubernetesOptions } from '../../deploy/scale/kubernetes-actuator.ts'
import { unless } from '../abilities.ts'
import { httpRig } from '../api/http/http-rig.ts'
import { fits } from '../patterns.ts'
import { ajv, checkCommand, checked, folder, read, settingsOf, type Tree } from './deployment-files.ts'
import { kubernetesSchemas, kustomizationSchema } from './schemas/kubernetes-schema.ts'
import { tool } from './tool.ts'
import { patience } from '../../model/patience.ts'

const manifests: Tree[] = ['namespace', 'access', 'services', 'host', 'disruption', 'network'].flatMap(name =>
  parseAllDocuments(read(`kubernetes/base/${name}.yaml`), { version: '1.1' }).map(document => document.toJS() as Tree)
)
const ofKind = (kind: string, name?: string): Tree =>
  manifests.find(each => each['kind'] === kind && (name === undefined || each['metadata'].name === name))!
const pod = (): Tree => ofKind('StatefulSet')['spec'].template.spec

t.test('Kubernetes manifests → valid, and their names, ports, probes and settings fit together', async t => {
  for (const each of manifests) {
    const schema = kubernetesSchemas[each['kind']]
    t.ok(schema, each['kind'])
    if (schema !== undefined) checked(t, schema, each, `${each['kind']} ${each['metadata'].name}`)
  }
  const set = ofKind('StatefulSet')
  t.not(
    ajv.validate(kubernetesSchemas['StatefulSet']!, { ...set, spec: { ...set['spec'], replica: 3 } }),
    true,
    'an unknown field is refused'
  )
  const labels = set['spec'].template.metadata.labels
  const selectors = [
    set['spec'].selector.matchLabels,
    ofKind('Service', 'carillon')['spec'].selector,
    ofKind('Service', 'carillon-clients')['spec'].selector,
    ofKind('PodDisruptionBudget')['spec'].selector.matchLabels,
    ofKind('NetworkPolicy')['spec'].podSelector.matchLabels,
    pod()['affinity'].podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].labelSelector.matchLabels,
    pod()['topologySpreadConstraints'][0].labelSelector.matchLabels
  ]
  for (const selector of selectors) t.same(selector, labels)
  const headless = ofKind('Service', set['spec'].serviceName)
  fits(t, headless['spec'], { clusterIP: 'None', publishNotReadyAddresses: true })

  const [host] = pod()['containers'] as [Tree]
  const variables: Record<string, string> = { CARILLON_NAME: 'carillon-1', POD_NAMESPACE: 'carillon' }
  for (const { name, value } of host['env'])
    if (value !== undefined)
      variables[name] = String(value).replaceAll(/\$\((\w+)\)/g, (_, other: string) => variables[other] ?? `no ${other}`)
  const own = settingsOf(Object.fromEntries(Object.entries(variables).filter(([name]) => name.startsWith('CARILLON_'))))
  t.equal(own.advertise, 'carillon-1.carillon.carillon.svc')
  t.same(
    own.join,
    [0, 1, 2].map(index => `carillon-${index}.${set['spec'].serviceName}.carillon.svc:${own.routePort}`)
  )
  t.equal(own.foundingHosts, own.join.length)
  t.equal(set['spec'].replicas, undefined, 'applying it does not reset the number of replicas')
  t.equal(set['spec'].podManagementPolicy, 'Parallel', 'pods do not wait for each other')
  t.equal(host['readinessProbe'].httpGet.path, '/healthz?ready', 'readiness depends on this pod alone')
  t.equal(own.threads, Number(host['resources'].limits.cpu) - 1, 'one data thread for each core but one')
  const ports = Object.fromEntries(host['ports'].map((each: Tree) => [each['name'], each['containerPort']]))
  const links = Object.fromEntries(Array.from({ length: own.threads }, (_, index) => [`link-${index}`, 7520 + index]))
  const doors = { http: own.httpPort, ops: own.opsPort, nats: own.natsPort, route: own.routePort }
  t.same(ports, { ...doors, ...links }, 'without the port of the monitor')
  for (const probe of ['startupProbe', 'livenessProbe', 'readinessProbe']) t.equal(host[probe].httpGet.port, 'ops', probe)
  for (const service of [headless, ofKind('Service', 'carillon-clients')])
    for (const each of service['spec'].ports)
      t.equal(ports[each.targetPort], each.port, `${service['metadata'].name}: ${each.name}`)
  for (const rule of ofKind('NetworkPolicy')['spec'].ingress) for (const each of rule.ports) t.ok(each.port in ports)
  t.notOk(ofKind('Service', 'carillon-clients')['spec'].ports.some((each: Tree) => each['name'] === 'route'))

  const mounts = new Map<string, string>(host['volumeMounts'].map((each: Tree) => [each['name'], each['mountPath']]))
  const names = [...pod()['volumes'], ...set['spec'].volumeClaimTemplates].map(
    (each: Tree) => each['name'] ?? each['metadata'].name
  )
  for (const container of [...pod()['initContainers'], host])
    for (const mount of container.volumeMounts) t.ok(names.includes(mount.name), `${container.name}: volume ${mount.name}`)
  t.equal(dirname(own.tokenFile), mounts.get('credentials'))
  t.equal(dirname(own.clusterSecretFile), mounts.get('credentials'))
  for (const file of [own.tlsCa, own.tlsCert, own.tlsKey]) t.equal(dirname(file), mounts.get('tls'))
  t.ok(own.data.startsWith(`${mounts.get('data')}/`), 'the data is on the volume')
  t.equal(variables['CARILLON_CONFIG'], pod()['initContainers'][0].command[2])
  t.ok(pod()['terminationGracePeriodSeconds'] > (own.httpDrainMs + patience.stopMs) / 1_000)
})

t.test('Kubernetes probes: a host that requires a token → their paths answer without it', async t => {
  const { ask } = await httpRig(t, { settings: { token: 'a-token-that-probes-lack' } })
  const [host] = pod()['containers'] as [Tree]
  const paths = ['startupProbe', 'livenessProbe', 'readinessProbe'].map(name => host[name].httpGet.path as string)
  for (const path of paths) {
    const { statusCode, body } = await ask('GET', path)
    t.ok([200, 503].includes(statusCode), `${path}: ${statusCode}`)
    t.same(Object.keys(JSON.parse(body)), ['status'])
  }
  t.not(host['livenessProbe'].httpGet.path, host['readinessProbe'].httpGet.path, 'a host without a quorum is not restarted')
})

const backupManifests = parseAllDocuments(read('kubernetes/backup/job.yaml'), { version: '1.1' }).map(each => each.toJS() as Tree)

t.test('backup CronJob → valid, may reach the hosts, gets no key of theirs, and prunes only after a backup', async t => {
  for (const each of backupManifests) checked(t, kubernetesSchemas[each['kind']]!, each, each['kind'])
  const [claim, job] = backupManifests as [Tree, Tree]
  const { metadata, spec } = job['spec'].jobTemplate.spec.template
  t.same(metadata.labels, ofKind('NetworkPolicy')['spec'].ingress[1].from[0].podSelector.matchLabels)
  const [backup, prune] = [...spec.initContainers, ...spec.containers] as [Tree, Tree]
  t.same([await checkCommand(backup['args']), await checkCommand(prune['args'])], ['backup create', 'backup prune'])
  const volumeOf = ({ volumeMounts }: Tree, path: string): Tree => {
    const { name } = volumeMounts.find((mount: Tree) => mount['mountPath'] === dirname(path))
    return spec.volumes.find((volume: Tree) => volume['name'] === name)
  }
  t.equal(backup['args'][1], prune['args'][2])
  for (const each of [backup, prune]) {
    t.equal(each['image'], pod()['containers'][0].image)
    t.equal(volumeOf(each, backup['args'][1])['persistentVolumeClaim'].claimName, claim['metadata'].name)
  }
  const variables = Object.fromEntries(backup['env'].map(({ name, value }: Tree) => [name, value]))
  t.equal(volumeOf(backup, variables['CARILLON_TOKEN_FILE'])['secret'].secretName, 'carillon-backup')
  t.same(volumeOf(backup, variables['CARILLON_TLS_CA'])['secret'].items, [{ key: 'ca.crt', path: 'ca.crt' }])
})

const overlays = readdirSync(join(folder, 'kubernetes')).filter(name => name !== 'update.sh')

t.test('kustomize: base and overlays → each lists exactly its files', async t => {
  t.same(overlays.toSorted(), ['autoscale', 'backup', 'base', 'birth'])
  for (const name of overlays) {
    const kustomization = parse(read(`kubernetes/${name}/kustomization.yaml`)) as Tree
    checked(t, kustomizationSchema, kustomization, name)
    const files = [
      ...kustomization['resources'],
      ...(kustomization['configMapGenerator'] ?? []).flatMap((each: Tree) => each['files']),
      ...(kustomization['patches'] ?? []).map((each: Tree) => each['path'])
    ]
    for (const file of files) t.ok(existsSync(join(folder, 'kubernetes', name, file)), `${name}: ${file}`)
    const others = readdirSync(join(folder, 'kubernetes', name)).filter(file => file !== 'kustomization.yaml')
    t.same(
      others.filter(file => !files.includes(file)),
      [],
      `${name}: all files are listed`
    )
  }
})

/** The objects that `kubectl apply -k` would send, by kind. */
async function builtBy(t: Test, name: string): Promise<ReadonlyMap<string, Tree>> {
  const built = await tool('kubectl', ['kustomize', join(folder, 'kubernetes', name)])
  t.equal(built?.status, 0, String(built?.err))
  const all = parseAllDocuments(built!.out, { version: '1.1' }).map(document => document.toJS() as Tree)
  for (const each of all) checked(t, kubernetesSchemas[each['kind']]!, each, `${name}: ${each['kind']} ${each['metadata'].name}`)
  return new Map(all.map(each => [each['kind'], each]))
}

t.test('kubectl kustomize: base and overlays → builds valid objects', { skip: unless('kubectl') }, async t => {
  for (const name of overlays) {
    const built = await builtBy(t, name)
    for (const { kind } of name === 'backup' ? backupManifests : manifests) t.ok(built.has(kind), `${name}: ${kind}`)
    t.equal(built.get('StatefulSet')?.['spec'].replicas, undefined, `${name}: applying it does not reset the number of replicas`)
  }
})

t.test('autoscale overlay → one constraint, which leaves out tainted nodes', { skip: unless('kubectl') }, async t => {
  const set = (await builtBy(t, 'autoscale')).get('StatefulSet')!
  t.strictSame(set['spec'].template.spec.topologySpreadConstraints, [
    { ...pod()['topologySpreadConstraints'][0], whenUnsatisfiable: 'DoNotSchedule', nodeTaintsPolicy: 'Honor' }
  ])
})

t.test('birth overlay: the first pod → joins no host; the others → join as usual', async t => {
  const [host] = (parse(read('kubernetes/birth/founder.yaml')) as Tree)['spec'].template.spec.containers
  const [shell, ...words] = host.command as string[]
  const entry = JSON.parse(/^ENTRYPOINT (.*)$/m.exec(read('compose/Dockerfile'))![1]!) as string[]
  t.ok(words[1]!.endsWith(`exec ${entry.join(' ')} "$@"`), 'it ends with the entry point of the image')
  words[1] = words[1]!.replace(`exec ${entry.join(' ')}`, 'exec printf "%s\\n" "$CARILLON_JOIN"')
  for (const [name, join] of [
    ['carillon-0', ''],
    ['carillon-1', 'seeds'],
    ['carillon-10', 'seeds']
  ]) {
    const outcome = await tool('env', [
      `CARILLON_NAME=${name}`,
      'CARILLON_JOIN=seeds',
      shell!,
      ...words,
      ...pod()['containers'][0].args
    ])
    t.equal(outcome?.out, `${join}\nhost\n`, String(name))
  }
})

t.test(
  'autoscale overlay → its role allows exactly the actuator’s calls, and the account is mounted where it is read',
  async t => {
    const [role, binding] = parseAllDocuments(read('kubernetes/autoscale/access.yaml')).map(each => each.toJS() as Tree) as [
      Tree,
      Tree
    ]
    const patch = parse(read('kubernetes/autoscale/host.yaml')) as Tree
    const { containers, volumes } = patch['spec'].template.spec
    const given = Object.fromEntries(containers[0].env.map(({ name, value }: Tree) => [name, value])) as Record<string, string>
    const own = settingsOf(given)
    t.same(role['rules'], [
      {
        apiGroups: ['apps'],
        resources: ['statefulsets/scale'],
        resourceNames: [own.autoscaleStatefulSet],
        verbs: ['get', 'update']
      }
    ])
    t.equal(own.autoscale, 'kubernetes')
    t.equal(own.autoscaleStatefulSet, patch['metadata'].name)
    t.equal(binding['subjects'][0].name, pod()['serviceAccountName'])
    const { account } = kubernetesOptions({ KUBERNETES_SERVICE_HOST: '10.0.0.1' }, own.autoscaleStatefulSet)
    t.equal(containers[0].volumeMounts[0].mountPath, account)
    const files = volumes[0].projected.sources.flatMap((source: Tree) => {
      const [from] = Object.values<Tree>(source)
      return from!['items']?.map((item: Tree) => item['path']) ?? [from!['path']]
    })
    t.same(files.toSorted(), ['ca.crt', 'namespace', 'token'])
    t.equal(
      patch['spec'].persistentVolumeClaimRetentionPolicy.whenScaled,
      'Delete',
      'a host that left and joins again starts without old data'
    )
  }
)

t.test(
  'zone.mjs: a node with a zone label → the host’s zone; no label → the default; an invalid label or a refusal → exit 1',
  async t => {
    const work = mkdtempSync(join(tmpdir(), 'carillon-zone-'))
    t.teardown(() => rmSync(work, { recursive: true }))
    writeFileSync(join(work, 'token'), 'an-account-token\n')
    let labels: Record<string, string> = {}
    let status = 200
    const requests: (string | undefined)[] = []
    const api = createServer((request, response) => {
      requests.push(request.url, request.headers.authorization)
      response.writeHead(status).end(JSON.stringify({ metadata: { labels } }))
    })
    await new Promise<void>(resolve => api.listen(0, '127.0.0.1', resolve))
    t.teardown(() => api.close())
    const { port } = api.address() as { port: number }
    const file = join(work, 'carillon.yaml')
    const run = (): Promise<number> =>
      new Promise(resolve => {
        const env = {
          ...process.env,
          NODE_NAME: 'node/1',
          KUBERNETES_API: `http://127.0.0.1:${port}`,
          ACCOUNT_TOKEN: join(work, 'token')
        }
        execFile(process.execPath, [join(folder, 'kubernetes/base/zone.mjs'), file], { env }, error =>
          resolve(error === null ? 0 : 1)
        )
      })
    labels = { 'topology.kubernetes.io/zone': 'eu-west-1b' }
    t.equal(await run(), 0)
    t.same(requests, ['/api/v1/nodes/node%2F1', 'Bearer an-account-token'])
    t.equal(settingsOf({}, readConfigurationFile(file)?.text).zone, 'eu-west-1b')
    labels = {}
    t.equal(await run(), 0)
    t.equal(settingsOf({}, readConfigurationFile(file)?.text).zone, 'zone1')
    labels = { 'topology.kubernetes.io/zone': 'a\nname: b' }
    t.equal(await run(), 1)
    status = 403
    t.equal(await run(), 1)
  }
)
