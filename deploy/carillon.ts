#!/usr/bin/env node
import { existsSync, readFileSync } from 'node:fs'
import { runCommandLine } from '../cli/command-line.ts'
import { allCommands } from '../cli/commands.ts'
import { processTerminal, concealedTitle } from '../cli/process-terminal.ts'

/** How long open handles may keep the process alive after its work is done, in milliseconds. */
const lingerMsMax = 2_000

const title = concealedTitle(process.argv.slice(2))
if (title !== undefined) process.title = title

process.exitCode = await runCommandLine(
  process.argv.slice(2),
  allCommands,
  versionOf(import.meta.url),
  processTerminal(process.env)
)
setTimeout(() => process.exit(), lingerMsMax).unref()

/** Version of the package that this file was built into. */
function versionOf(url: string): string {
  for (let folder = new URL('.', url); folder.pathname !== '/'; folder = new URL('..', folder)) {
    const file = new URL('package.json', folder)
    if (existsSync(file)) return (JSON.parse(readFileSync(file, 'utf8')) as { version: string }).version
  }
  return 'unknown'
}
