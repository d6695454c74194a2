import { visit } from '../lib/visits.js'

export const dynamic = 'force-dynamic'

export default async function Page() {
  return <p>{`Visit ${(await visit()).count}`}</p>
}
