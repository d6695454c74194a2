import type { CommandEntry } from './command-line.ts'

function grouped(group: string, entries: readonly Omit<CommandEntry, 'group'>[]): CommandEntry[] {
  return entries.map(entry => ({ group, ...entry }))
}

const run = grouped('Run', [
  { name: 'dev', summary: 'run a local cluster, as npm start does', load: () => import('./commands/dev.ts') },
  { name: 'host', summary: 'run one host', load: () => import('./commands/host.ts') },
  { name: 'setup', summary: 'find or install the nats-server that hosts need', load: () => import('./commands/setup.ts') },
  { name: 'config', summary: 'print or check a host’s configuration', load: () => import('./commands/config.ts') },
  {
    name: 'wait',
    needs: 'admin.checkup',
    summary: 'wait until it is safe to stop the next host',
    load: () => import('./commands/wait.ts')
  },
  {
    name: 'backup',
    needs: { create: 'admin.backup-begin', verify: 'nothing', list: 'nothing', prune: 'nothing' },
    takesData: true,
    summary: 'back up the cluster to a directory',
    load: () => import('./commands/backup.ts')
  },
  {
    name: 'restore',
    needs: 'admin.restore-records',
    takesData: true,
    summary: 'merge a backup into a cluster',
    load: () => import('./commands/restore.ts')
  },
  {
    name: 'capacity',
    needs: 'nothing',
    summary: 'estimate how many hosts a workload needs',
    load: () => import('./commands/capacity.ts')
  },
  {
    name: 'completion',
    summary: 'print a shell completion script',
    load: async () => {
      const { completionCommand } = await import('./commands/completion.ts')
      return completionCommand(() => allCommands)
    }
  }
])

const data = grouped('Data', [
  { name: 'get', needs: 'keys', summary: 'print the value of a key', load: () => import('./commands/get.ts') },
  { name: 'set', needs: 'keys', summary: 'replace the value of a key', load: () => import('./commands/set.ts') },
  {
    name: 'put',
    needs: 'keys',
    summary: 'store a value, keeping concurrent values as siblings',
    load: () => import('./commands/put.ts')
  },
  {
    name: 'increment',
    needs: 'keys',
    summary: 'add to the integer value of a key',
    load: () => import('./commands/increment.ts')
  },
  {
    name: 'update',
    needs: 'keys',
    summary: 'change a counter, set, map, register or flag',
    load: () => import('./commands/update.ts')
  },
  { name: 'touch', needs: 'keys', summary: 'set a new time to live for a key', load: () => import('./commands/touch.ts') },
  { name: 'delete', needs: 'keys', summary: 'delete a key', load: () => import('./commands/delete.ts') },
  { name: 'keys', needs: 'admin.keys', summary: 'list the keys of a bucket', load: () => import('./commands/keys.ts') },
  { name: 'clear', needs: 'admin.clear', summary: 'delete all keys with a prefix', load: () => import('./commands/clear.ts') },
  {
    name: 'buckets',
    needs: 'admin.buckets',
    summary: 'list the buckets with their sizes',
    load: () => import('./commands/buckets.ts')
  },
  {
    name: 'bucket',
    needs: { get: 'admin.bucket-get', set: 'admin.bucket-set', reset: 'admin.bucket-remove', drop: 'admin.bucket-drop' },
    summary: 'get or set the properties of a bucket, or drop it',
    load: () => import('./commands/bucket.ts')
  },
  {
    name: 'watch',
    needs: 'range',
    summary: 'print writes as the cluster accepts them',
    load: () => import('./commands/watch.ts')
  },
  {
    name: 'changes',
    needs: 'range',
    summary: 'print changed keys and their values, from now or from an earlier position',
    load: () => import('./commands/changes.ts')
  },
  {
    name: 'import',
    needs: 'keys',
    summary: 'import keys from a JSON file, or from a Redis, etcd or NATS KV dump',
    load: () => import('./commands/import.ts')
  },
  {
    name: 'export',
    needs: 'admin.keys',
    isPrivate: true,
    summary: 'export the keys and values of a bucket as NDJSON',
    load: () => import('./commands/export.ts')
  },
  {
    name: 'resolvers',
    needs: 'range',
    summary: 'test a merge function on stored concurrent values',
    load: () => import('./commands/resolvers.ts')
  }
]).map((entry): CommandEntry => ({ takesData: true, ...entry }))

const watch = grouped('Watch', [
  {
    name: 'status',
    needs: 'admin.cluster',
    takesData: true,
    summary: 'show the health of the cluster on one screen',
    load: () => import('./commands/status.ts')
  },
  {
    name: 'console',
    isPrivate: true,
    summary: 'serve the web console for an embedded store',
    load: () => import('./commands/console.ts')
  },
  {
    name: 'doctor',
    needs: 'admin.checkup',
    takesData: true,
    summary: 'check the cluster and this machine, and suggest a fix for each problem',
    load: () => import('./commands/doctor.ts')
  },
  {
    name: 'top',
    needs: 'admin.history',
    takesData: true,
    summary: 'show the load on all hosts in real time',
    load: () => import('./commands/top.ts')
  },
  {
    name: 'hosts',
    needs: 'admin.cluster',
    takesData: true,
    summary: 'list the hosts',
    load: () => import('./commands/hosts.ts')
  },
  {
    name: 'ring',
    needs: 'admin.ring',
    takesData: true,
    summary: 'show how the partitions are distributed among the hosts',
    load: () => import('./commands/ring.ts')
  },
  {
    name: 'slow',
    needs: 'admin.slow',
    takesData: true,
    summary: 'show slow and failed requests, and what they waited for',
    load: () => import('./commands/slow.ts')
  },
  {
    name: 'log',
    needs: 'admin.log',
    takesData: true,
    summary: 'show recent log lines from the hosts, or change log levels',
    load: () => import('./commands/log.ts')
  },
  {
    name: 'audit',
    needs: 'admin.audit',
    takesData: true,
    summary: 'show the audit log of operator actions',
    load: () => import('./commands/audit.ts')
  },
  {
    name: 'groups',
    needs: { list: 'admin.groups', skip: 'admin.group-skip', reset: 'admin.group-reset', remove: 'admin.group-remove' },
    takesData: true,
    summary: 'show the lag of consumer groups, skip a failing key, or reset or remove a group',
    load: () => import('./commands/groups.ts')
  },
  {
    name: 'reset-feeds',
    needs: 'admin.feeds-reset',
    takesData: true,
    summary: 'make all consumers resynchronize after a restore from disk snapshots',
    load: () => import('./commands/reset-feeds.ts')
  },
  {
    name: 'jobs',
    needs: {
      list: 'admin.jobs',
      retry: 'admin.job-retry',
      cancel: 'admin.job-cancel',
      repair: 'admin.jobs-repair',
      forward: 'jobs'
    },
    takesData: true,
    summary: 'show, retry, cancel, repair or forward jobs',
    load: () => import('./commands/jobs.ts')
  },
  {
    name: 'locks',
    needs: 'admin.locks',
    takesData: true,
    summary: 'list the locks that are currently held',
    load: () => import('./commands/locks.ts')
  },
  {
    name: 'replication',
    needs: 'admin.replication',
    summary: 'show the replication backlog between datacenters',
    load: () => import('./commands/replication.ts')
  }
])

const change = grouped('Change', [
  {
    name: 'join',
    needs: 'admin.plan.stage',
    summary: 'stage the addition of a waiting host',
    load: () => import('./commands/join.ts')
  },
  {
    name: 'leave',
    needs: 'admin.plan.stage',
    summary: 'stage the departure of one or more hosts',
    load: () => import('./commands/leave.ts')
  },
  {
    name: 'replace',
    needs: 'admin.plan.stage',
    summary: 'stage the replacement of a host',
    load: () => import('./commands/replace.ts')
  },
  {
    name: 'weight',
    needs: 'admin.plan.stage',
    summary: 'stage a new weight for a host',
    load: () => import('./commands/weight.ts')
  },
  {
    name: 'plan',
    needs: 'admin.plan',
    summary: 'show the staged changes and their effect',
    load: () => import('./commands/plan.ts')
  },
  {
    name: 'commit',
    needs: 'admin.plan.commit',
    summary: 'apply the staged changes',
    load: () => import('./commands/commit.ts')
  },
  { name: 'pause', needs: 'admin.plan.pause', summary: 'pause the running plan', load: () => import('./commands/pause.ts') },
  { name: 'resume', needs: 'admin.plan.resume', summary: 'resume the paused plan', load: () => import('./commands/resume.ts') },
  {
    name: 'throttle',
    needs: 'admin.plan.throttle',
    summary: 'limit the rate at which hosts transfer data for a plan',
    load: () => import('./commands/throttle.ts')
  },
  {
    name: 'postpone',
    needs: 'admin.healing.postpone',
    summary: 'postpone the automatic replacement or removal of hosts that are down',
    load: () => import('./commands/postpone.ts')
  },
  {
    name: 'abort',
    needs: 'admin.plan.abort',
    summary: 'discard the staged changes, or cancel the unfinished part of a plan',
    load: () => import('./commands/abort.ts')
  },
  {
    name: 'remove',
    needs: 'admin.remove',
    summary: 'remove a host that is permanently down',
    load: () => import('./commands/remove.ts')
  },
  {
    name: 'repair',
    needs: 'admin.repair',
    summary: 'compare all replicas and repair any differences',
    load: () => import('./commands/repair.ts')
  },
  {
    name: 'compact',
    needs: 'admin.compact',
    takesData: true,
    summary: 'reclaim disk space on a running host',
    load: () => import('./commands/compact.ts')
  }
])

const secure = grouped('Secure', [
  {
    name: 'init',
    isPrivate: true,
    summary: 'create certificates, secrets and settings for a new cluster or host',
    load: () => import('./commands/init.ts')
  },
  { name: 'token', isPrivate: true, summary: 'generate a random token or secret', load: () => import('./commands/token.ts') },
  {
    name: 'certificates',
    summary: 'create a private certificate authority and host certificates',
    load: () => import('./commands/certificates.ts')
  },
  {
    name: 'user',
    needs: 'admin.users',
    isPrivate: true,
    summary: 'add, list, change and remove users',
    load: () => import('./commands/user.ts')
  },
  {
    name: 'grant',
    needs: 'admin.user-grant',
    summary: 'grant or revoke a user’s access to keys',
    load: () => import('./commands/grant.ts')
  }
])

const debug = grouped('Debug', [
  {
    name: 'explain',
    needs: 'admin.explain',
    takesData: true,
    summary: 'show what each replica holds for a key',
    load: () => import('./commands/explain.ts')
  },
  {
    name: 'actors',
    needs: 'admin.actors',
    takesData: true,
    summary: 'show a host’s supervision tree, or inspect and control an actor',
    load: () => import('./commands/actors.ts')
  },
  {
    name: 'profile',
    needs: 'admin.profile-begin',
    summary: 'take a CPU profile of one thread of a host',
    load: () => import('./commands/profile.ts')
  },
  {
    name: 'record',
    needs: 'admin.recording-begin',
    summary: 'record the messages that a host’s actors receive, for later replay',
    load: () => import('./commands/record.ts')
  },
  { name: 'bench', summary: 'measure throughput and latency', load: () => import('./commands/bench.ts') },
  {
    name: 'simulate',
    summary: 'simulate clusters with faults, and check their invariants',
    load: () => import('./commands/simulate.ts')
  }
])

/** Every command, in the order of `--help`. Each module is loaded when its command is called, so that the program starts quickly. */
export const allCommands: readonly CommandEntry[] = Object.freeze([...run, ...data, ...watch, ...change, ...secure, ...debug])
