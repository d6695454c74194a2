import { counted, durationText } from '../../api/wording.ts'
import type { ExpiringUser } from '../users/users.ts'
import type { Finding } from './finding.ts'
import { found } from './health-table.ts'

/** Users that get a finding of their own. */
const namedMax = 4

/** The users that are not named share one finding. @param users the earliest first */
export function userFindings(users: readonly ExpiringUser[], nowMs: number): Finding[] {
  const timeText = ({ expires }: ExpiringUser): string => {
    const seconds = (Date.parse(expires) - nowMs) / 1_000
    return seconds > 0 ? `expires in ${durationText(seconds)}` : `expired ${durationText(-seconds)} ago`
  }
  const named = users.filter(({ user }) => user !== undefined).slice(0, namedMax)
  const findings = named.flatMap(each =>
    found('user_expires', `the access of the user ${each.user} ${timeText(each)}`, { user: each.user })
  )
  const others = users.filter(each => !named.includes(each))
  if (others.length === 0) return findings
  const who = counted(others.length, named.length === 0 ? 'user' : 'more user')
  const what = `the access of ${who} ${others.length === 1 ? '' : 'is expiring, and the earliest '}${timeText(others[0]!)}`
  return [...findings, ...found('user_expires', what, { user: undefined })]
}
