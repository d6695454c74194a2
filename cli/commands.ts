import type { CommandEntry } from './command-line.ts'

function grouped(group: string, entries: readonly Omit<CommandEntry, 'group'>[]): CommandEntry[] {
  return entries.map(entry => ({ group, ...entry }))
}

const run = grouped('Run', [
  { name: 'dev', summary: 'run a local cluster (what npm start runs)', load: () => import('./commands/dev.ts') },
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
    summary: 'estimate how many hosts a load needs',
    load: () => import('./commands/capacity.ts')
  },
  {
    name: 'completion',
    summary: 'print a script that completes commands in a shell',
    load: async () => {
      const { completionCommand } = await import('./commands/completion.ts')
      return completionCommand(() => allCommands)
    }
  }
])

const data = grouped('Data', [
  { name: 'get', needs: 'keys', summary: 'print the value of a key', load: () => import('./commands/get.ts') },
  { name: 'set', needs: 'keys', summary: 'replace the value of a key', load: () => import('./commands/set.ts') },
  { name: 'put', needs: 'keys', summary: 'store a value, keeping concurrent ones', load: () => import('./commands/put.ts') },
  { name: 'increment', needs: 'keys', summary: 'add to a whole number', load: () => import('./commands/increment.ts') },
  {
    name: 'update',
    needs: 'keys',
    summary: 'change a counter, set, map, register or flag',
    load: () => import('./commands/update.ts')
  },
  { name: 'touch', needs: 'keys', summary: 'give a value a new time to live', load: () => import('./commands/touch.ts') },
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
  { name: 'watch', needs: 'range', summary: 'print writes as they are accepted', load: () => import('./commands/watch.ts') },
  {
    name: 'changes',
    needs: 'range',
    summary: 'print changes with their values, also those since a position',
    load: () => import('./commands/changes.ts')
  },
  {
    name: 'import',
    needs: 'keys',
    summary: 'store the pairs of a file, or of a dump of Redis, etcd or NATS KV',
    load: () => import('./commands/import.ts')
  },
  {
    name: 'export',
    needs: 'admin.keys',
    isPrivate: true,
    summary: 'print all pairs of a bucket as NDJSON',
    load: () => import('./commands/export.ts')
  },
  {
    name: 'resolvers',
    needs: 'range',
    summary: 'try merge functions for concurrent values',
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
    summary: 'show an embedded store in the browser',
    load: () => import('./commands/console.ts')
  },
  {
    name: 'doctor',
    needs: 'admin.checkup',
    takesData: true,
    summary: 'check the cluster and this machine, with a remedy for each finding',
    load: () => import('./commands/doctor.ts')
  },
  {
    name: 'top',
    needs: 'admin.history',
    takesData: true,
    summary: 'show the load of all hosts, live',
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
    summary: 'show which hosts own what',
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
    summary: 'show recent log lines of the hosts',
    load: () => import('./commands/log.ts')
  },
  {
    name: 'audit',
    needs: 'admin.audit',
    takesData: true,
    summary: 'show what operators did',
    load: () => import('./commands/audit.ts')
  },
  {
    name: 'groups',
    needs: { list: 'admin.groups', skip: 'admin.group-skip', reset: 'admin.group-reset', remove: 'admin.group-remove' },
    takesData: true,
    summary: 'show how far consumer groups are behind; skip a failing key, reset or remove',
    load: () => import('./commands/groups.ts')
  },
  {
    name: 'reset-feeds',
    needs: 'admin.feeds-reset',
    takesData: true,
    summary: 'give every feed and group a gap, after a start from snapshots',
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
    summary: 'list the held locks',
    load: () => import('./commands/locks.ts')
  },
  {
    name: 'replication',
    needs: 'admin.replication',
    summary: 'show which writes datacenters still owe each other',
    load: () => import('./commands/replication.ts')
  }
])

const change = grouped('Change', [
  {
    name: 'join',
    needs: 'admin.plan.stage',
    summary: 'stage the join of a waiting host',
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
    summary: 'carry out the staged changes',
    load: () => import('./commands/commit.ts')
  },
  { name: 'pause', needs: 'admin.plan.pause', summary: 'pause the plan', load: () => import('./commands/pause.ts') },
  { name: 'resume', needs: 'admin.plan.resume', summary: 'resume the paused plan', load: () => import('./commands/resume.ts') },
  {
    name: 'throttle',
    needs: 'admin.plan.throttle',
    summary: 'limit how fast hosts fetch data for a plan',
    load: () => import('./commands/throttle.ts')
  },
  {
    name: 'postpone',
    needs: 'admin.healing.postpone',
    summary: 'keep the cluster from healing for some time',
    load: () => import('./commands/postpone.ts')
  },
  {
    name: 'abort',
    needs: 'admin.plan.abort',
    summary: 'drop the staged changes, or undo what is not done yet',
    load: () => import('./commands/abort.ts')
  },
  {
    name: 'remove',
    needs: 'admin.remove',
    summary: 'remove a host that is down for good',
    load: () => import('./commands/remove.ts')
  },
  {
    name: 'repair',
    needs: 'admin.repair',
    summary: 'compare all replicas and repair what differs',
    load: () => import('./commands/repair.ts')
  },
  {
    name: 'compact',
    needs: 'admin.compact',
    takesData: true,
    summary: 'shrink the files of a host while it serves',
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
    summary: 'create a private authority and host certificates',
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
    summary: 'let a user read and write more keys',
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
    summary: 'show a host’s tree of actors',
    load: () => import('./commands/actors.ts')
  },
  {
    name: 'profile',
    needs: 'admin.profile-begin',
    summary: 'show where a thread of a host spends its time',
    load: () => import('./commands/profile.ts')
  },
  {
    name: 'record',
    needs: 'admin.recording-begin',
    summary: 'record what actors of a host receive, to replay it',
    load: () => import('./commands/record.ts')
  },
  { name: 'bench', summary: 'measure throughput and latency', load: () => import('./commands/bench.ts') },
  {
    name: 'simulate',
    summary: 'run clusters with faults on virtual time, and check them',
    load: () => import('./commands/simulate.ts')
  }
])

/** Every command, in the order of `--help`. Each module is loaded when its command is called, so that the program starts quickly. */
export const allCommands: readonly CommandEntry[] = Object.freeze([...run, ...data, ...watch, ...change, ...secure, ...debug])
