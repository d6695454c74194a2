// Installs the programs that tests use, for .ci/run.
import { existsSync, readdirSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { root } from './build.mjs'
import { attempt, run } from './command.mjs'

/** The package of each program, in Debian and Ubuntu. */
const fromApt = {
  'nats-server': 'nats-server',
  chromium: 'chromium',
  'redis-server': 'redis-server',
  haproxy: 'haproxy',
  etcd: 'etcd-server',
  promtool: 'prometheus',
  'systemd-analyze': 'systemd',
  zsh: 'zsh',
  fish: 'fish',
  openssl: 'openssl',
  python3: 'python3',
  go: 'golang-go',
  'nats.go': 'golang-github-nats-io-go-nats-dev',
  tc: 'iproute2',
  'mkfs.ext4': 'e2fsprogs',
  'mkfs.btrfs': 'btrfs-progs'
}

/** Where apt puts libraries, which are not on PATH. */
const libraryFolders = ['/usr/share/gocode/src/github.com/nats-io']

/** Packages of apt that no test needs. */
const forGuest = { mmdebstrap: 'mmdebstrap', 'qemu-system-x86_64': 'qemu-system-x86' }

const kubernetes = ['kubernetes-server=1.34', 'kubernetes-client=1.34', 'etcd']

/** The packages of conda-forge, for programs that Debian lacks. */
const fromConda = {
  'kube-apiserver': kubernetes,
  'kube-controller-manager': kubernetes,
  kubectl: kubernetes,
  'docker-compose': ['docker-compose']
}

export const allPrograms = Object.keys({ ...fromApt, ...fromConda })

/** The words that run a command as root, with this process's environment. */
export function asRoot(words) {
  return process.getuid() === 0 ? words : ['sudo', '--preserve-env', '--set-home', 'env', `PATH=${process.env.PATH}`, ...words]
}

/**
 * Installs those of the programs that are missing, and puts them on this process's PATH.
 * @throws {SetUpError} if one cannot be installed
 */
export async function installPrograms(programs) {
  const prefix = join(root, '.setup', 'programs')
  const folders = [...process.env.PATH.split(delimiter), '/usr/sbin', '/sbin', join(prefix, 'bin')]
  process.env.PATH = folders.join(delimiter)
  const missing = programs.filter(program => ![...folders, ...libraryFolders].some(folder => existsSync(join(folder, program))))
  const install = async (packages, [installer, ...words], needs) => {
    const wanted = missing.filter(program => program in packages)
    if (wanted.length === 0) return
    console.log(`Installing ${wanted.join(', ')} …`)
    const advice = `This step needs ${needs}. Or put these programs on PATH yourself: ${wanted.join(', ')}.`
    await run(installer, [...words, ...new Set(wanted.flatMap(program => packages[program]))], advice, { cwd: root })
  }
  // `create` would delete the programs that are there.
  const verb = existsSync(join(prefix, 'conda-meta', 'history')) ? 'install' : 'create'
  const conda = ['micromamba', verb, '--yes', '--prefix', prefix, '--override-channels', '--channel', 'conda-forge']
  await install({ ...fromApt, ...forGuest }, asRoot(['bash', '.ci/install-packages']), 'apt, and root or sudo')
  await install(fromConda, conda, 'micromamba')
}

/** Tests import apt's package lists, which container images often lack. If they cannot be fetched, those tests say so. */
export async function fetchAptLists() {
  const folder = '/var/lib/apt/lists'
  if (existsSync(folder) && readdirSync(folder).some(name => name.includes('_Packages'))) return
  console.log('Fetching the package lists of apt …')
  const [program, ...words] = asRoot(['apt-get', 'update'])
  const { status, output } = await attempt(program, words, { cwd: root })
  if (status !== 0) console.log(output)
}
