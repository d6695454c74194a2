// What is tried in the guest: shell scripts, of which those for an operator come from the manual.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './build.mjs'
import { SetUpError } from './set-up-error.mjs'

const read = path => readFileSync(join(root, path), 'utf8')

/**
 * The block of commands on a page of the manual that contains `words`.
 * @param changes pairs of a pattern that has to be there, and its replacement
 */
function manual(page, words, ...changes) {
  const blocks = [...read(`docs/${page}.md`).matchAll(/^```sh\n(.*?)^```/gms)].map(match => match[1])
  const block = blocks.find(each => each.includes(words) && changes.every(([pattern]) => pattern.test(each)))
  if (block === undefined)
    throw new SetUpError(`The commands around "${words}" in docs/${page}.md have changed: adapt this step.`)
  return changes.reduce((text, [pattern, replacement]) => text.replace(pattern, replacement), block)
}

const asAdmin = manual('systemd', 'cat cluster/client.env', [/^carillon status$/m, ''])
const dockerfile = read('deploy/compose/Dockerfile')
const lastStage = dockerfile.slice(dockerfile.lastIndexOf('\nFROM '))
const baseImage = /FROM (\S+)/.exec(lastStage)[1]

/** Precedes each script. `write NAME` stores 50 keys and fails unless each is acknowledged. `verify NAME…` reads them. */
export const functions = String.raw`set -o pipefail
url=https://a.example.org:7070
same() { [ "$1" = "$2" ] || { echo "Expected '$2', but got '$1'"; return 1; }; }
unit() { systemctl show --value --property "$2" "$1"; }
eventually() { until "$@"; do sleep 3; done; }
http() { curl -sS --fail-with-body --fail-early --cacert cluster/ca.pem --oauth2-bearer "$(cat cluster/admin.token)" "$@"; }
ready() { eventually http $url/readyz &> /dev/null; }
write() { http -X PUT -H 'content-type: text/plain' -d "$1" "$url/api/v1/buckets/default/keys/$1-[1-50]"; }
verify() { for name; do
  same "$(http -w '\n' "$url/api/v1/buckets/default/keys/$name-[1-50]" | uniq -c | xargs)" "50 $name"
done; }
`

/** The guest is both the operator's machine and the only host. */
export const steps = [
  {
    name: 'install',
    script: `systemctl --version | sed -n 1p; node --version; podman --version
      ${manual('systemd', 'ln -s /opt/carillon-package', [/^npm install --prefix \/opt\/carillon-package .*/, ''])}`
  },
  {
    name: 'init',
    script: manual(
      'systemd',
      'carillon init cluster',
      [/,b\.example.*/, ' --zones rack-1 > /dev/null'],
      [/a b c; do\s+scp (.*) root@\S+:/, 'a; do cp $1 ']
    )
  },
  {
    name: 'start',
    script: `${manual('systemd', 'systemctl enable --now carillon')}
      ready
      ${manual('systemd', 'cat cluster/client.env')}
      same "$(unit carillon NRestarts)" 0`
  },
  {
    name: 'put',
    script: `${asAdmin}
      carillon put bell ding
      carillon get bell | grep ding
      write first; verify first`
  },
  {
    name: 'reload with a new key',
    script: `pid=$(unit carillon MainPID)
      carillon certificates cluster/authority --hosts a.example.org
      install -m 644 cluster/authority/a.example.org.pem /etc/carillon/host.pem
      install -m 600 cluster/authority/a.example.org-key.pem /etc/carillon/host-key.pem
      openssl pkey -in /etc/carillon/host-key.pem -pubout -out new-key.pem
      same "$(http --pinnedpubkey new-key.pem $url/healthz &> /dev/null || echo refused)" refused
      systemctl reload carillon
      eventually http --pinnedpubkey new-key.pem $url/healthz &> /dev/null
      same "$(unit carillon MainPID)" $pid`
  },
  {
    name: 'kill',
    script: `pid=$(unit carillon MainPID)
      write killed; kill -KILL $pid
      eventually test ! -e /proc/$pid
      ready; verify first killed
      same "$(unit carillon NRestarts)" 1`
  },
  {
    name: 'backup',
    script: `${asAdmin}
      ${manual('backup', 'scp backup.token', [/scp (\S+) root@\S+:/, 'cp $1 '])}
      ${manual('backup', 'systemctl enable --now carillon-backup.timer')}`
  },
  {
    name: 'backup by the timer, which has missed its hour',
    script: `ended=$(unit carillon-backup InactiveEnterTimestampMonotonic)
      hasRun() { [ $(unit carillon-backup InactiveEnterTimestampMonotonic) -gt $ended ]; }
      write later
      systemctl stop carillon-backup.timer
      touch --date '2 days ago' /var/lib/systemd/timers/stamp-carillon-backup.timer
      systemctl start carillon-backup.timer
      eventually hasRun
      same "$(unit carillon-backup Result)" success
      same "$(carillon backup list /var/backups/carillon --json | grep --only-matching '"is_partial":false' | wc -l)" 2`
  },
  {
    name: 'write, and reset',
    // Without the kernel's periodic writing, only what the host has synced reaches the disk.
    script: `sync; sysctl --quiet vm.dirty_writeback_centisecs=0
      echo lost > unsynced
      write reset`,
    endsWithReset: true
  },
  {
    name: 'read after the reset',
    script: `test ! -s unsynced
      ready; verify first killed later reset
      same "$(unit carillon NRestarts)" 0
      systemctl --quiet is-active carillon-backup.timer
      systemctl stop carillon-backup.timer`
  },
  {
    name: 'stop',
    script: `systemctl stop carillon
      same "$(unit carillon Result) $(unit carillon ExecMainStatus)" 'success 0'
      same "$(pgrep --list-name --uid carillon)" ''
      test ! -e /run/carillon`
  },
  {
    name: 'invalid settings cause no restart',
    script: `echo 'threads: many' >> /etc/carillon/carillon.yaml
      systemctl start carillon
      eventually systemctl --quiet is-failed carillon
      same "$(unit carillon ExecMainStatus) $(unit carillon NRestarts)" '2 0'`
  },
  {
    name: "build the image's last stage",
    // Folders stand in for the two stages before it.
    script: `mkdir -p context build/opt/carillon nats/usr/local/bin
      cp -al /opt/carillon-package/node_modules build/opt/carillon
      mv build/opt/carillon/node_modules/carillon/{package.json,build} build/opt/carillon
      rm -r build/opt/carillon/node_modules/carillon
      ln /usr/local/share/carillon/bin/nats-server nats/usr/local/bin
      cat > context/Dockerfile <<'END'${lastStage}END
      podman import --quiet --change "ENV PATH=$PATH" /srv/base.tar ${baseImage}
      podman build --quiet --pull=never --network none --layers=false --tag carillon \
        --build-context build=build --build-context nats=nats context`
  },
  {
    name: 'run the image',
    script: `url=http://127.0.0.1:7070
      podman run --detach --name host --network host \
        --read-only --tmpfs /tmp --cap-drop ALL --security-opt no-new-privileges localhost/carillon
      ready; write contained; verify contained
      same "$(podman exec host id -u)" 10001
      podman exec host carillon get contained-1 | grep contained
      podman stop --time 60 host
      same "$(podman inspect --format {{.State.ExitCode}} host)" 0`
  }
]
