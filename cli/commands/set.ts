import type { Command } from 'commander'
import type { Terminal } from '../terminal.ts'
import { defineWrite } from './put.ts'

export function define(command: Command, terminal: Terminal): void {
  defineWrite(command, terminal, true)
}
