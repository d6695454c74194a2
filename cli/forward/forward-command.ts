import type { Command } from 'commander'
import { isJobName, jobNameRule } from '../../model/jobs/envelope.ts'
import { textOf } from '../../api/jobs/job-failure.ts'
import type { Job } from '../../api/jobs/job-options.ts'
import { isSubjectTail } from '../../bus/subjects/subject.ts'
import { pemIn, textIn, tokenIn } from '../connection/credentials.ts'
import { interruptible } from '../interruption.ts'
import { addConnectionOptions, bucketName, type ConnectionFlags, wholeOption, withCluster } from '../options.ts'
import { type Terminal, UsageError } from '../terminal.ts'
import { printable } from '../../api/wording.ts'
import { type Service, type ServiceAddress, serviceAddressOf } from './service.ts'

interface ForwardFlags extends ConnectionFlags {
  readonly bucket: string
  readonly to: string
  readonly subject?: string
  readonly toTokenFile?: string
  readonly toCreds?: string
  readonly toCa?: string
  readonly concurrency: number
  readonly attempts: number
  readonly handlerTimeout: number
}

/** Adds `carillon jobs forward`. */
export function defineForward(jobs: Command, terminal: Terminal): void {
  const command = jobs
    .command('forward')
    .summary('run a worker that forwards each job to an HTTP or NATS service')
    .argument('NAME...', 'names of the jobs')
    .requiredOption('-b, --bucket <NAME>', 'bucket that holds the jobs', bucketName)
    .requiredOption('--to <URL>', 'URL of the service, starting with http://, https://, nats:// or tls://')
    .option('--subject <SUBJECT>', 'subject on which the NATS service listens')
    .option('--to-token-file <FILE>', 'file containing a bearer token for the service, or the token of its NATS server')
    .option('--to-creds <FILE>', '.creds file for the service’s NATS server')
    .option('--to-ca <FILE>', 'PEM file with the CA certificates of the service')
    .addOption(wholeOption('--concurrency <N>', 'maximum number of jobs to run at once', 1, 10_000).default(16))
    .addOption(wholeOption('--attempts <N>', 'number of attempts before a job is parked', 1, 1_000_000).default(10))
    .addOption(
      wholeOption('--handler-timeout <MS>', 'time to wait for the service’s reply, in milliseconds', 1, 86_400_000).default(
        60_000
      )
    )
  addConnectionOptions(command).action((names: string[], flags: ForwardFlags) => forward(terminal, names, flags))
}

async function forward(terminal: Terminal, names: readonly string[], flags: ForwardFlags): Promise<void> {
  const { bucket, concurrency, attempts, handlerTimeout: handlerTimeoutMs } = flags
  for (const name of names)
    if (!isJobName(name)) throw new UsageError(`${JSON.stringify(name)} is not a valid job name: use ${jobNameRule}`)
  const address = serviceAddressOf(flags.to)
  const service = await serviceOf(address, flags)
  const handler = ({ key, name, data, id, attempt, signal }: Job): Promise<void> =>
    service.send(id, JSON.stringify({ bucket, key, name, data, id, attempt }), signal)
  const onError = (thrown: unknown, job: Job | undefined): void => {
    const [{ key, name, id, attempt }, error] = [job ?? ({} as Partial<Job>), textOf(thrown)]
    const what = job === undefined ? 'a request to the store' : `attempt ${attempt} of the job ${name} for the key ${key}`
    if (flags.json === true) void terminal.output.write(`${JSON.stringify({ bucket, key, name, id, attempt, error })}\n`)
    else void terminal.errors.write(`${printable(`${what} failed: ${error}`)}\n`)
  }
  const handlers = Object.fromEntries(names.map(name => [name, handler]))
  try {
    await withCluster(terminal, flags, cluster =>
      interruptible(terminal, async signal => {
        // The path of a webhook is often its secret.
        await terminal.errors.write(
          `forwarding ${names.join(', ')} of ${bucket} to ${address.url.protocol}//${address.url.host}\n`
        )
        await cluster.work(bucket, handlers, { concurrency, attempts, handlerTimeoutMs, signal, onError })
      })
    )
  } finally {
    await service.close()
  }
}

/** @throws {UsageError} */
async function serviceOf(address: ServiceAddress, flags: ForwardFlags): Promise<Service> {
  const { subject, toTokenFile, toCreds, toCa, handlerTimeout: timeoutMs } = flags
  if ([address.login, toTokenFile, toCreds].filter(each => each !== undefined).length > 1)
    throw new UsageError('--to-token-file, --to-creds and credentials in the --to URL cannot be used together: give only one')
  if (toCa !== undefined && !['https:', 'tls:'].includes(address.url.protocol))
    throw new UsageError('--to-ca has no effect without TLS: begin --to with https:// or tls://')
  const token = toTokenFile === undefined ? undefined : tokenIn('--to-token-file', toTokenFile)
  const terms = { token, ca: pemIn('--to-ca', toCa, ''), ...address }
  if (!address.isNats) {
    if ((subject ?? toCreds) !== undefined) throw new UsageError('--subject and --to-creds have no effect over HTTP: remove them')
    return (await import('./http-service.ts')).httpService(terms)
  }
  if (subject === undefined || !isSubjectTail(subject))
    throw new UsageError('a NATS service needs a subject without spaces or wildcards: add one, such as --subject mail.send')
  const creds = toCreds === undefined ? undefined : textIn('--to-creds', toCreds)
  return (await import('./nats-service.ts')).natsService({ subject, creds, timeoutMs, ...terms })
}
