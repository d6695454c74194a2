import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { folderOf } from '../../abilities.ts'

export const exampleMsMax = 60_000

export interface Example {
  readonly language: string
  readonly code: string
  /** Output that the document shows; '' if it shows none. */
  readonly printed: string
}

/** Code blocks, each with the output in the `text` block that follows it. */
export function examplesOf(markdown: string): Example[] {
  const blocks = [...markdown.matchAll(/^```(\w+)\n([\s\S]*?)\n```$/gm)].map(([, language = '', code = '']) => ({
    language,
    code
  }))
  return blocks.flatMap((block, at) => {
    if (block.language === 'text') return []
    const next = blocks[at + 1]
    return [{ ...block, printed: next?.language === 'text' ? next.code : '' }]
  })
}

/** `…` stands for parts that differ between runs. */
export function patternOf(printed: string): RegExp {
  const parts = printed.split('…').map(part => part.replace(/[.*+?^${}()|[\]\\]/g, '\\$&'))
  return new RegExp(`^${parts.join('[^"\\n]+')}$`)
}

/** Makes `carillon` refer to this build, even if the tests were not compiled into `build/`. */
export function ofThisBuild(code: string): string {
  const entry = new URL('../../../index.js', import.meta.url).href
  return import.meta.resolve('carillon') === entry ? code : code.replace("'carillon'", `'${entry}'`)
}

/** Runs commands of the manual in a shell. If curl is missing, Node stands in for it. */
export function runInShell(script: string): Promise<string> {
  const curlFunction = folderOf('curl') === undefined ? 'node=$0 program=$1; curl() { "$node" "$program" "$@"; }\n' : ''
  return run('sh', ['-c', curlFunction + script, process.execPath, fileURLToPath(new URL('./node-curl.js', import.meta.url))])
}

export function run(program: string, args: readonly string[], timeoutMs = exampleMsMax): Promise<string> {
  return new Promise((resolve, reject) => {
    execFile(program, args, { timeout: timeoutMs }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout)
      else reject(new Error(`${program} ${args.join(' ')}: ${error.message}\n${stdout}${stderr}`))
    })
  })
}
