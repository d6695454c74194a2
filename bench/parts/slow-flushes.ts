import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { debianProgram, programPath } from '../peers/program.ts'
import type { TargetSetting } from '../targets/setting.ts'

/** A write to a file that was opened with O_DSYNC is a flush too. LMDB writes its meta pages that way. */
const source = `
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

static int counter;

__attribute__((constructor)) static void open_counter(void) {
  counter = open(COUNT_FILE, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
}

static void count_and_delay(int file) {
  char link[32], path[4096] = "";
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  if (readlink(link, path, sizeof path - 1) > 0 && strstr(path, ".mdb")) write(counter, ".", 1);
  usleep(DELAY_US);
}

#define WRAP(type, name, is_flush, parameters, ...) \\
  type name parameters { \\
    static type (*real) parameters; \\
    if (!real) real = dlsym(RTLD_NEXT, #name); \\
    if (is_flush) count_and_delay(file); \\
    return real(__VA_ARGS__); \\
  }
#define FLUSH(name) WRAP(int, name, 1, (int file), file)
#define WRITE(name, Data, Size) \\
  WRAP(ssize_t, name, fcntl(file, F_GETFL) & O_DSYNC, (int file, const Data *data, Size size, off_t at), file, data, size, at)

FLUSH(fsync)
FLUSH(fdatasync)
WRITE(pwrite, void, size_t)
WRITE(pwrite64, void, size_t)
WRITE(pwritev, struct iovec, int)
WRITE(pwritev64, struct iovec, int)
`

/**
 * Compiles a library that delays each flush, and counts those of the table. Unlike `withSlowDisk`, it leaves other writes alone.
 * @returns the variables that make a process load it
 */
export function slowFlushes(setting: TargetSetting, delayMs: number, countFile: string): NodeJS.ProcessEnv {
  // The data may be on a file system that runs no programs.
  const folder = mkdtempSync(join(tmpdir(), 'carillon-flushes-'))
  setting.atEnd(async () => rmSync(folder, { recursive: true }))
  const library = join(folder, 'slow-flushes.so')
  const constants = [`-DDELAY_US=${Math.round(delayMs * 1_000)}`, `-DCOUNT_FILE=${JSON.stringify(countFile)}`]
  const words = [...constants, '-shared', '-fPIC', '-o', library, '-x', 'c', '-', '-ldl']
  execFileSync(programPath(debianProgram('cc', 'gcc')), words, { input: source })
  // Flushes through io_uring would bypass the library.
  return { LD_PRELOAD: library, UV_USE_IO_URING: '0' }
}

/** Flushes of the table's files so far. A commit of LMDB has two. */
export function tableFlushes(countFile: string): number {
  return statSync(countFile).size
}
