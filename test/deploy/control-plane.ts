import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { chmodSync, cpSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { carillonPath, endProcess, isRunning } from '../../deploy/host-process.ts'
import { makeCertificates } from '../../deploy/security/certificates.ts'
import { folderOf, unless } from '../abilities.ts'
import { freeBasePort, temporaryDirectory } from '../cluster/cluster-rig.ts'
import { writeTree } from '../project/checkout.ts'
import { folder } from './deployment-files.ts'

export const unlessKubernetes = unless('kube-apiserver', 'kube-controller-manager', 'kubectl', 'etcd', 'openssl')

/**
 * A real API server with its controllers, on loopback. It has no nodes, so the test sets the status of pods. `kubectl exec` only
 * appends its words to the file `executed`, and fails if the file `unsafe` exists. `carillon hosts` prints the file `hosts`.
 */
export async function startControlPlane(t: Test) {
  const home = temporaryDirectory(t)
  const [port, token] = [await freeBasePort(), randomUUID()]
  const [server, etcd, peer] = [`https://127.0.0.1:${port + 1}`, `http://127.0.0.1:${port + 2}`, `http://127.0.0.1:${port + 3}`]
  // Prefer the kubectl that came with the server.
  const path = `${folderOf('kube-apiserver')}:${process.env['PATH']}`
  await makeCertificates({ directory: home, hosts: ['api'], names: [], days: 2 })
  writeTree(home, {
    'tokens.csv': `${token},admin,admin,system:masters\n`,
    kubeconfig: JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'test', cluster: { server, 'certificate-authority': join(home, 'ca.pem') } }],
      users: [{ name: 'test', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test', namespace: 'carillon' } }],
      'current-context': 'test'
    }),
    'bin/carillon': `#!/bin/sh\nexec '${process.execPath}' '${carillonPath}' "$@"\n`,
    'bin/kubectl': `#!/bin/sh
if [ "$3 $9" = "exec hosts" ]; then cat hosts; exit; fi
if [ "$3" = exec ]; then echo "$*" >> executed; [ ! -e unsafe ]; exit; fi
PATH='${path}' exec kubectl --kubeconfig "$KUBECONFIG" --warnings-as-errors="\${STRICT:-false}" "$@"\n`
  })
  for (const name of ['carillon', 'kubectl']) chmodSync(join(home, 'bin', name), 0o755)
  cpSync(join(folder, 'kubernetes'), join(home, 'deploy', 'kubernetes'), { recursive: true })
  // Nothing else is inherited, so that no program can find another cluster.
  const options = { cwd: home, env: { HOME: home, KUBECONFIG: join(home, 'kubeconfig'), PATH: `${join(home, 'bin')}:${path}` } }

  /** Runs shell commands in `home`. @returns their output @throws {Error} with their messages, if one fails */
  const shell = (commands: string): Promise<string> =>
    new Promise((resolve, reject) => {
      execFile('sh', ['-ec', commands], options, (error, out, err) =>
        error === null ? resolve(out.trim()) : reject(new Error(`${commands}\n${out}${err}`))
      )
    })
  const children: ChildProcess[] = []
  let log = ''
  const start = (line: string): void => {
    const [program, ...words] = line.split(/\s+/)
    const child = spawn(program!, words, { stdio: ['ignore', 'ignore', 'pipe'], ...options })
    child.stderr.on('data', text => void (log = `${log}${text}`.slice(-4_000)))
    children.push(child)
  }
  const untilSucceeds = (commands: string): Promise<unknown> =>
    until(
      commands,
      () => {
        if (!children.every(isRunning)) throw new Error(`a part of Kubernetes has ended: ${log}`)
        return shell(commands).then(
          () => true,
          () => false
        )
      },
      120_000
    )
  t.teardown(() => Promise.all(children.map(child => endProcess(child, 'SIGKILL'))))
  start(`etcd --data-dir etcd --listen-client-urls ${etcd} --advertise-client-urls ${etcd} --listen-peer-urls ${peer}
    --initial-advertise-peer-urls ${peer} --initial-cluster default=${peer}`)
  start(`kube-apiserver --etcd-servers ${etcd} --bind-address 127.0.0.1 --advertise-address 127.0.0.1 --secure-port ${port + 1}
    --endpoint-reconciler-type none --authorization-mode RBAC --token-auth-file tokens.csv --tls-cert-file api.pem
    --tls-private-key-file api-key.pem --service-account-key-file api.pem --service-account-signing-key-file api-key.pem
    --service-account-issuer ${server} --disable-admission-plugins TaintNodesByCondition`)
  await untilSucceeds('kubectl get --raw /readyz')
  start(`kube-controller-manager --kubeconfig kubeconfig --secure-port 0 --leader-elect=false
    --controllers statefulset,serviceaccount,garbagecollector,pvc-protection,job,disruption`)
  await untilSucceeds('kubectl -n default get serviceaccount default')
  return { home, server, shell, untilSucceeds }
}
