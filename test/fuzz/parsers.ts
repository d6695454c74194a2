import type { FuzzedParser } from './fuzzed-parser.ts'
import { adminParsers } from './parsers/admin-requests.ts'
import { fileParsers } from './parsers/files.ts'
import { frameParsers } from './parsers/frames.ts'
import { httpParsers } from './parsers/http-requests.ts'
import { importParsers } from './parsers/imports.ts'
import { jobParsers } from './parsers/jobs.ts'
import { jsonParsers } from './parsers/json.ts'
import { natsParsers } from './parsers/nats-requests.ts'
import { recordParsers } from './parsers/records.ts'
import { tokenParsers } from './parsers/tokens.ts'

/** Every parser of input from outside a host. `test/fuzz/fuzz.test.ts` finds files that are missing here. */
export const parsers: readonly FuzzedParser[] = [
  ...tokenParsers,
  ...recordParsers,
  ...frameParsers,
  ...natsParsers,
  ...jsonParsers,
  ...jobParsers,
  ...httpParsers,
  ...adminParsers,
  ...fileParsers,
  ...importParsers
]
