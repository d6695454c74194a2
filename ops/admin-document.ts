import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { HttpOperation, Operation } from './operation.ts'
import { operations } from './operations.ts'

const introduction = `# Admin operations

<!-- Generated from ops/operations.ts by: node build/ops/admin-document.js -->

This is the reference for all admin requests, for operators who manage a cluster from a program.

\`\`\`sh
nats request carillon.admin.explain '{"bucket":"users","key":"alice"}'   # or store.admin('explain', {…}) in TypeScript
curl http://HOST:PORT/api/v1/explain/users/alice
\`\`\`

- **NATS**: \`carillon.admin.NAME\` takes and returns a JSON object. A user sends to \`carillon.admin.@USER.NAME\`. Members with \`?\`
  are optional, and unknown ones are refused.
- **HTTP**: paths without a leading slash are below \`/api/v1/\`. A host describes the parameters, limits and replies of each route
  at \`/docs\` and in \`/openapi.json\`.
- **Right**: the lowest [role](security.md). Some requests need grants instead, or as well:
  - \`bucket\` needs a grant for some keys of the bucket, and \`range\` one for all keys that are listed.
  - \`clear\` needs a grant to write all keys that it deletes. \`drop\` needs an operator with such a grant.
  - \`data\` needs an operator with a grant for every bucket.
  - \`group\` needs an operator with a grant for the keys that the group follows.
- **!** marks a change. After a timeout, check whether it was carried out before you repeat it. **=** marks a change that may be
  repeated. All changes but \`clear\` and \`restore-piece\` are audited.
- **Long lists**: a reply over NATS is limited to just under 1 MiB, and a larger one is refused as \`too_large\`.
  - \`buckets\`, \`groups\`, \`users\` and \`moves\` return one page if you pass an empty \`cursor\`. Repeat the request with the
    \`cursor\` of each reply until it is null. Without a cursor, they return the whole list. If that is too large, commands and
    \`store.admin\` fetch it in pages automatically.
  - \`locks\` always returns a page, with a \`cursor\` as long as \`more\` is set.
  - \`log\` and \`audit\` set \`more\` if they left out older entries. Ask for those with \`until\`.
- Set \`host\` to query another host. A host that has \`reached: false\` or is listed in \`silent\` did not answer. A key that is not
  text is in \`key_base64\`.

| request | HTTP | right | purpose |
|---|---|---|---|
`

/** The text of docs/admin.md. */
export function adminDocument(): string {
  const rows = Object.entries(operations).map(([name, operation]) => {
    const request = 'handle' in operation ? requestText(name, operation) : ''
    return `| ${request} | ${routesText(operation)} | ${operation.right} | ${operation.summary} |\n`
  })
  return introduction + rows.join('')
}

function requestText(name: string, { parameters, effect }: Operation): string {
  const mark = effect === 'reads' ? '' : effect === 'idempotent' ? ' =' : ' !'
  const members = Object.entries(parameters).map(([member, { isRequired }]) => ` ${member}${isRequired === true ? '' : '?'}`)
  return `\`${name}\`${mark}${members.join('')}`
}

/** Methods with the same path are listed together. */
function routesText({ routes }: Operation | HttpOperation): string {
  const methods = new Map<string, string[]>()
  for (const { route } of routes) {
    const [method = '', path = ''] = route.replace('/api/v1/', '').split(' ')
    methods.set(path, [...(methods.get(path) ?? []), method])
  }
  return [...methods].map(([path, names]) => `${names.join(', ')} ${path}`).join('; ')
}

// After a build, run from the root of the checkout.
if (process.argv[1] === fileURLToPath(import.meta.url)) writeFileSync('docs/admin.md', adminDocument())
