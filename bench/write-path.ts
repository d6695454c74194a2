import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { median } from './allocation.ts'
import { flagValue } from './flag-value.ts'
import { ask } from './question.ts'
import { type Variant, variantsOf, changeNames } from './write-path/variants.ts'
import { measureWrites, type WriteFigures, type WriteOrder } from './write-path/write-figures.ts'

/*
 * `node build/bench/write-path.js [--puts 200000] [--keys 100000] [--rounds 3] [--only segment,sync] [--data DIR] [--json]`
 * Runs the store of a data thread with its table writer, and changes one setting at a time, in alternating rounds. Figures are
 * medians. Files are written to the working directory unless DIR is given, since /tmp may be in memory.
 */
const orderFlag = '--order'
const mb = 1024 * 1024

function runInProcess(order: WriteOrder): Promise<WriteFigures> {
  return new Promise((resolve, reject) => {
    const args = [...process.execArgv, fileURLToPath(import.meta.url), orderFlag, JSON.stringify(order)]
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
    const output = text(child.stdout)
    child.once('error', reject)
    child.once('exit', code => {
      if (code !== 0) reject(new Error(`${order.variant.what}: exited with status ${code}`))
      else output.then(json => resolve(JSON.parse(json) as WriteFigures)).catch(reject)
    })
  })
}

/** Combines stores that ran at the same time: the sum of their throughput, the worst p99, and the mean of all else. */
function combined(parts: readonly WriteFigures[]): WriteFigures {
  const mean = (figure: (part: WriteFigures) => number): number =>
    parts.reduce((total, part) => total + figure(part), 0) / parts.length
  return {
    puts: mean(part => part.puts),
    perSecond: mean(part => part.perSecond) * parts.length,
    cpuUs: mean(part => part.cpuUs),
    p50Ms: mean(part => part.p50Ms),
    p99Ms: Math.max(...parts.map(part => part.p99Ms)),
    rawBytes: mean(part => part.rawBytes),
    writtenBytes: mean(part => part.writtenBytes),
    tableBytes: mean(part => part.tableBytes),
    logBytes: mean(part => part.logBytes),
    pairs: mean(part => part.pairs)
  }
}

const order = flagValue(orderFlag)
if (order !== undefined) {
  process.stdout.write(JSON.stringify(await measureWrites(JSON.parse(order) as WriteOrder)))
} else {
  const names = flagValue('--only')?.split(',') ?? changeNames
  for (const name of names)
    if (!changeNames.includes(name)) throw new RangeError(`--only ${name}: choose from ${changeNames.join(', ')}`)
  const data = mkdtempSync(join(flagValue('--data') ?? process.cwd(), '.bench-'))
  try {
    await ask('What does a put cost until it is on disk, for various settings of log, memory table and LMDB?', async bench => {
      const rounds = bench.option('rounds', 3)
      const figures = new Map<Variant, WriteFigures[]>(variantsOf(names).map(variant => [variant, []]))
      for (let round = 1; round <= rounds; round++) {
        for (const [variant, found] of figures) {
          const parts = Array.from({ length: variant.stores }, (_, store) => {
            const directory = join(data, `${round}-${found.length}-${store}`)
            return runInProcess({ variant, directory, puts: bench.option('puts', 200_000), keys: bench.option('keys', 100_000) })
          })
          found.push(combined(await Promise.all(parts)))
          for (let store = 0; store < variant.stores; store++)
            rmSync(join(data, `${round}-${found.length - 1}-${store}`), { recursive: true })
        }
      }
      for (const [{ what }, found] of figures) {
        const figure = (of: (one: WriteFigures) => number): number => median(found.map(of))
        bench.row({
          what,
          cpu_ns: figure(one => one.cpuUs) * 1_000,
          per_second: figure(one => one.perSecond),
          p50_ms: figure(one => one.p50Ms),
          p99_ms: figure(one => one.p99Ms),
          written_per_byte_put: figure(one => one.writtenBytes / one.rawBytes),
          table_bytes_a_pair: figure(one => one.tableBytes / one.pairs),
          log_files_mb: figure(one => one.logBytes / mb)
        })
      }
    })
  } finally {
    rmSync(data, { recursive: true, force: true })
  }
}
