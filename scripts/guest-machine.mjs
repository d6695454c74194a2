// A machine under qemu, in software emulation and without a network, that runs shell scripts as root.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { SetUpError } from './set-up-error.mjs'

/** By the guest's clock. */
const scriptSecondsMax = 600
/** By this machine's clock, for a boot or a script. */
const silenceMsMax = 1_800_000
const consoleCharactersMax = 4_000

/** The guest's end. Each line that it reads is a script in base64. It answers with the exit status, and the output in base64. */
export const shellService = `[Service]
User=root
WorkingDirectory=/root
ExecStart=/bin/bash -c 'until [ -e /dev/virtio-ports/shell ]; do sleep 1; done; exec <> /dev/virtio-ports/shell >&0; echo ready; \\
  while read -r line; do base64 -d <<< $$line > /run/script; \\
  timeout ${scriptSecondsMax} bash -e /run/script < /dev/null &> /run/output; echo $$? $$(base64 -w 0 /run/output); done'
`

export class GuestMachine {
  #files
  #consoleFile
  #qemu
  #ended
  #lines

  /** @param files the paths of `disk`, `kernel` and `initrd` */
  constructor(files) {
    this.#files = files
    this.#consoleFile = `${files.disk}.console`
    process.once('exit', () => this.#qemu?.kill('SIGKILL'))
  }

  async boot() {
    const { disk, kernel, initrd } = this.#files
    writeFileSync(this.#consoleFile, '')
    const options = [
      ...'-accel tcg -cpu Westmere -smp 1 -m 3G -nic none -nodefaults -display none -no-reboot -device virtio-rng'.split(' '),
      ...'-chardev stdio,id=shell -device virtio-serial -device virtserialport,chardev=shell,name=shell'.split(' '),
      // While the guest works, its clock counts 2 ns for each instruction. So the load of this machine causes no timeout there.
      ['-icount', 'shift=1'],
      ['-kernel', kernel, '-initrd', initrd, '-append', 'root=/dev/vda rw console=ttyS0 quiet panic=-1 mitigations=off'],
      ['-drive', `file=${disk},format=raw,if=virtio`, '-serial', `file:${this.#consoleFile}`]
    ]
    this.#qemu = spawn('qemu-system-x86_64', options.flat(), { stdio: ['pipe', 'pipe', 'inherit'] })
    this.#ended = once(this.#qemu, 'exit')
    // If qemu has ended, the missing answer says so.
    this.#qemu.stdin.on('error', () => {})
    this.#lines = createInterface({ input: this.#qemu.stdout })[Symbol.asyncIterator]()
    await this.#answer()
  }

  /** The guest loses all that it has not sent to its disk. */
  async cutPower() {
    this.#qemu.kill('SIGKILL')
    await this.#ended
  }

  /** Runs a script up to its first failing command. @returns {Promise<{ status: number, output: string }>} */
  async attempt(script) {
    this.#qemu.stdin.write(`${Buffer.from(script).toString('base64')}\n`)
    const [status, output = ''] = (await this.#answer()).split(' ')
    return { status: Number(status), output: Buffer.from(output, 'base64').toString() }
  }

  async #answer() {
    const timer = setTimeout(() => this.#qemu.kill('SIGKILL'), silenceMsMax)
    const { value, done } = await this.#lines.next()
    clearTimeout(timer)
    if (!done) return value
    const shown = readFileSync(this.#consoleFile, 'utf8').slice(-consoleCharactersMax)
    throw new SetUpError(`The guest has ended, or was silent for ${silenceMsMax / 1_000} s. Its console:\n${shown}`)
  }
}
