import { execFile } from 'node:child_process'

export interface ToolOutcome {
  readonly status: number
  readonly out: string
  readonly err: string
}

/** @returns undefined if the program is not on PATH */
export function tool(program: string, words: readonly string[], input = ''): Promise<ToolOutcome | undefined> {
  return new Promise(resolve => {
    const child = execFile(program, [...words], { timeout: 60_000, maxBuffer: 16 * 1024 * 1024 }, (error, out, err) => {
      const code = (error as NodeJS.ErrnoException | null)?.code
      if (code === 'ENOENT') resolve(undefined)
      else resolve({ status: error === null ? 0 : Number(code ?? 1), out, err })
    })
    // A program that is missing or does not read its input closes the pipe, which must not crash the test.
    child.stdin?.on('error', () => {})
    child.stdin?.end(input)
  })
}
