import { StoreError } from '../../requests/errors.ts'

type Members = Readonly<Record<string, unknown>>

/** Admin requests that return their whole list, or one page of it if they have a `cursor`. */
const pagedRequests: readonly string[] = ['buckets', 'groups', 'users', 'moves']

/**
 * Sends an admin request. If its list is too large for one reply, reads it page by page. The first request has no cursor, since
 * hosts of earlier releases would refuse one.
 * @throws {StoreError}
 */
export async function wholeList(name: string, request: Members, ask: (request: Members) => Promise<unknown>): Promise<unknown> {
  try {
    return await ask(request)
  } catch (error) {
    if (!hasCode(error, 'too_large') || !pagedRequests.includes(name) || typeof request['cursor'] === 'string') throw error
    return await joinedPages(cursor => ask({ ...request, cursor })).catch((later: unknown) => {
      throw hasCode(later, 'bad_request') ? error : later
    })
  }
}

async function joinedPages(ask: (cursor: string) => Promise<unknown>): Promise<Members> {
  const whole: Record<string, unknown> = {}
  for (let next: unknown = ''; typeof next === 'string'; ) {
    const { cursor, ...page } = (await ask(next)) as Members
    for (const [name, value] of Object.entries(page)) {
      const before = whole[name]
      if (Array.isArray(before)) whole[name] = before.concat(value)
      else whole[name] = name === 'coverage' ? Math.min(Number(before ?? 1), Number(value)) : value
    }
    next = cursor
  }
  return whole
}

function hasCode(error: unknown, code: StoreError['code']): boolean {
  return error instanceof StoreError && error.code === code
}
