// test: gate
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'

const program = fileURLToPath(new URL('./fixtures/ending-process.js', import.meta.url))

const cases = [
  { what: 'a thread fails to start and is terminated', how: 'fails to start', prints: 'the fixture fails to start' },
  { what: 'a thread is stopped', how: 'is stopped', prints: 'stopped' },
  { what: 'a thread calls process.exit', how: 'calls process.exit', prints: 'the thread compiling exited with code 7' },
  { what: 'the process exits and terminates a thread', how: 'ends with its process', prints: '' },
  { what: 'a job is aborted', how: 'abort', prints: 'the job was aborted' },
  { what: 'a pool is closed during a job', how: 'close', prints: 'Terminating worker thread' }
]

for (const { what, how, prints } of cases) {
  void t.test(`I23: ${what} while V8 compiles for that thread → the process does not abort`, async t => {
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [
      '--allow-natives-syntax',
      '--expose-gc',
      program,
      how
    ])
    t.same({ stdout, stderr }, { stdout: prints, stderr: '' })
  })
}
