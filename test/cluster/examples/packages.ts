import { spawn } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import type { DevCluster } from '../../../deploy/dev.ts'
import { unless } from '../../abilities.ts'
import { CarillonProcess } from '../carillon-process.ts'
import { temporaryDirectory } from '../cluster-rig.ts'

const records = 1_000
const converter = fileURLToPath(new URL('../../../examples/packages/to-ndjson.js', import.meta.url))
const recordsKnownMin = 10_000

/** Uses a bucket of its own, whose keys it exports. */
export async function packages(t: Test, cluster: DevCluster): Promise<void> {
  await t.test(
    'package records of this machine are imported → those over the limit are refused by key, the others exported unchanged',
    { skip: unless('apt-cache') },
    async t => {
      const directory = temporaryDirectory(t)
      const file = join(directory, 'packages.ndjson')
      const lines = await packageLines()
      if (lines.length < recordsKnownMin) {
        t.pass('records are known', { skip: `apt-cache knows only ${lines.length} packages: run apt-get update` })
        return
      }
      const tooLarge = lines.filter(line => Buffer.byteLength(line) > 10_400)
      const chosen = [...new Set([...lines.slice(0, records), ...tooLarge])]
      writeFileSync(file, chosen.map(line => `${line}\n`).join(''))

      const where = ['--bucket', 'packages', '--servers', cluster.servers.join(',')]
      const importing = new CarillonProcess(t, ['import', file, ...where])
      const { status } = await importing.ended
      const refused = [
        ...importing.err.matchAll(/^refused: line \d+: key (.+): key and value are \d+ bytes, over the limit of 10240/gm)
      ]
      t.ok(tooLarge.length > 0, `${tooLarge.length} records are over the limit`)
      t.equal(refused.length, tooLarge.length, 'each of them is refused, with its key and the limit')
      t.match(importing.out, new RegExp(`${chosen.length - tooLarge.length} stored, ${tooLarge.length} refused`))
      t.equal(status, 1, 'the exit status reports the refusals')

      const exporting = new CarillonProcess(t, ['export', ...where])
      t.equal((await exporting.ended).status, 0)
      // Lines of a bucket other than the default one name it first.
      const exported = new Set(
        exporting.out
          .split('\n')
          .filter(line => line !== '')
          .map(line => line.replace('{"bucket":"packages",', '{'))
      )
      const over = new Set(tooLarge)
      t.same(
        readFileSync(file, 'utf8')
          .split('\n')
          .filter(line => line !== '' && !over.has(line) && !exported.has(line)),
        [],
        'every stored line is exported unchanged'
      )
      t.equal(exported.size, chosen.length - tooLarge.length, 'and nothing else')
    }
  )
}

function packageLines(): Promise<string[]> {
  return new Promise((resolve, reject) => {
    const source = spawn('apt-cache', ['dumpavail'], { stdio: ['ignore', 'pipe', 'ignore'] })
    const target = spawn(process.execPath, [converter], { stdio: [source.stdout, 'pipe', 'ignore'] })
    let text = ''
    target.stdout.setEncoding('utf8').on('data', (chunk: string) => void (text += chunk))
    target.once('error', reject)
    target.once('close', () => resolve(text.split('\n').filter(line => line !== '')))
  })
}
