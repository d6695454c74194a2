import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { root } from './checkout.ts'

interface Manifest {
  readonly license?: string
  readonly dependencies: Readonly<Record<string, string>>
}

interface LockedPackage {
  readonly dev?: boolean
  readonly devOptional?: boolean
  readonly integrity?: string
  readonly optional?: boolean
}

const page = readFileSync(join(root, 'docs/dependencies.md'), 'utf8')
const manifest = read<Manifest>('package.json')
const locked = Object.entries(read<{ packages: Readonly<Record<string, LockedPackage>> }>('package-lock.json').packages).filter(
  ([path, { dev, devOptional }]) => path !== '' && dev !== true && devOptional !== true
)

function read<T>(file: string): T {
  return JSON.parse(readFileSync(join(root, file), 'utf8')) as T
}

t.test('docs/dependencies.md: every direct dependency → listed with its license; nothing else is', async t => {
  const rows = [...page.matchAll(/^\| (`.+?) \| (.+?) \| .+ \|$/gm)].map(([, names, licenses]) => ({
    names: [...names!.matchAll(/`([^`]+)`/g)].map(([, name]) => name!),
    licenses: licenses!.split(', ')
  }))
  for (const { names, licenses } of rows) {
    const own = names.filter(name => name in manifest.dependencies)
    const found = new Set(own.map(name => read<Manifest>(`node_modules/${name}/package.json`).license))
    t.strictSame([...found].sort(), [...licenses].sort(), names.join())
  }
  const listed = rows.flatMap(({ names }) => names).filter(name => name !== '@nats-io/transport-node')
  t.strictSame(listed.sort(), Object.keys(manifest.dependencies).sort())
})

t.test('package.json and the lockfile: exact versions and checksums', async t => {
  for (const [name, version] of Object.entries(manifest.dependencies))
    if (name !== '@types/node') t.match(version, /^(?:npm:@?[\w./-]+@)?\d+\.\d+\.\d+$/, name)
  t.strictSame(
    // Registries may lack native parts for other platforms, and so their checksums.
    locked.filter(([, { integrity, optional }]) => integrity === undefined && optional !== true).map(([path]) => path),
    []
  )
})

t.test('licenses of all installed packages → listed', async t => {
  const listed = / have the licenses (.+?)\. /.exec(page.replaceAll('\n', ' '))![1]!.split(/, | and /)
  for (const [path] of locked) {
    // Packages for other platforms are not installed.
    if (!existsSync(join(root, path, 'package.json'))) continue
    const licenses = read<Manifest>(`${path}/package.json`)
      .license?.replace(/[()]/g, '')
      .split(/ AND | OR /) ?? ['none']
    for (const license of licenses) t.ok(listed.includes(license), `${path}: ${license}`)
  }
})
