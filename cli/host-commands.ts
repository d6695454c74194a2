import type { CommandEntry } from './command-line.ts'

/** Commands that run hosts on this machine or work with their configuration. */
export const hostCommands: readonly CommandEntry[] = Object.freeze([
  { name: 'dev', summary: 'run a local cluster (what npm start runs)', load: () => import('./commands/dev.ts') },
  { name: 'host', summary: 'run one host', load: () => import('./commands/host.ts') },
  { name: 'setup', summary: 'find or install the nats-server that hosts need', load: () => import('./commands/setup.ts') },
  { name: 'bench', summary: 'measure throughput and latency', load: () => import('./commands/bench.ts') },
  {
    name: 'simulate',
    summary: 'run clusters with faults on virtual time, and check them',
    load: () => import('./commands/simulate.ts')
  },
  {
    name: 'init',
    isPrivate: true,
    summary: 'create certificates, secrets and settings for a new cluster',
    load: () => import('./commands/init.ts')
  },
  { name: 'token', isPrivate: true, summary: 'generate a random token or secret', load: () => import('./commands/token.ts') },
  {
    name: 'certificates',
    summary: 'create a private authority and host certificates',
    load: () => import('./commands/certificates.ts')
  },
  { name: 'config', summary: 'print or check a host’s configuration', load: () => import('./commands/config.ts') }
])
