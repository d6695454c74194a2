import { visit } from '../../lib/visits.js'

export async function GET() {
  return Response.json(await visit())
}
