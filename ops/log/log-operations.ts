import { limits } from '../../model/limits.ts'
import { configuredLevel, type LogLevel, logLevels } from '../../model/log/log-level.ts'
import { type LogPart, logParts } from '../../model/log/log-part.ts'
import { badRequest } from '../../api/requests/errors.ts'
import { operation } from '../operation.ts'
import { type Parameter, parameter, takingNumbers } from '../parameter.ts'
import { textOf } from '../../api/request-members.ts'
import { askedHost, json, schema } from '../schema.ts'

const { text, whole, flag, choice, object, objects, orNull } = schema

export const logLinesDefault = 200

const moment = (what: string) => parameter.text(`${what}: a duration such as 10m, or a time in ISO 8601`)

const levelsReply = json('Levels', {
  hosts: objects({
    ...askedHost,
    levels: objects({
      part: text(),
      level: text(),
      changed: flag('Whether it was changed since the host started'),
      until: orNull(text('When the configured level applies again'))
    })
  })
})

const duration: Parameter<string | undefined, string | undefined> = {
  schema: text('A duration such as 10m; default: until the host stops'),
  isInBody: true,
  read(members, name, { door }) {
    if (door === 'http' && members[name] !== undefined && typeof members[name] !== 'string')
      throw badRequest('"for" is not a duration: send a string such as "10m"')
    return textOf(members, name)
  }
}

export const logOperations = {
  log: operation({
    summary: 'Search the latest log lines of all hosts, newest first',
    route: 'GET /api/v1/log',
    right: 'operator',
    effect: 'reads',
    parameters: takingNumbers({
      host: parameter.hostOrAll(),
      since: moment('Age of the oldest line'),
      until: moment('Age of the newest line'),
      level: parameter.choice(logLevels, 'debug', 'The lowest level'),
      part: parameter.choice(Object.keys(logParts) as LogPart[], '', 'Part of the host that the lines come from'),
      text: parameter.text('Text that the line or its fields contain, ignoring case'),
      limit: parameter.whole(1, limits.logLinesShownMax, logLinesDefault)
    }),
    reply: json('Lines', {
      lines: objects({
        id: whole('Increases with each line of a host'),
        at: text(),
        host: text(),
        level: text(),
        part: text(),
        text: text(),
        request: orNull(text('Id of the request that the line is about')),
        fields: object(undefined, 'Names and figures')
      }),
      more: flag('Whether older lines were left out'),
      hosts: objects(askedHost)
    }),
    errors: [400, 404],
    handle: (admin, search) => admin.log.search(search)
  }),
  'log-levels-get': operation({
    summary: 'The log levels of each part of each host',
    route: 'GET /api/v1/log/levels',
    right: 'operator',
    effect: 'reads',
    parameters: { host: parameter.hostOrAll() },
    reply: levelsReply,
    errors: [404],
    handle: (admin, { host }) => admin.log.levels(host)
  }),
  'log-levels-set': operation({
    summary: 'Change the log levels while the hosts are running',
    route: 'PUT /api/v1/log/levels',
    right: 'operator',
    effect: 'changes',
    parameters: {
      host: parameter.hostOrAll(),
      levels: parameter.requiredJson<Partial<Record<LogPart | 'all', LogLevel | typeof configuredLevel>>>({
        ...object(undefined, 'A level for each part, or for `all`; `default`: as configured'),
        additionalProperties: choice([...logLevels, configuredLevel])
      }),
      for: duration
    },
    reply: levelsReply,
    errors: [400, 404],
    handle: (admin, values) => admin.log.changeLevels(values.host, values.levels, values.for)
  })
}
