import { createHash } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { extname } from 'node:path'
import { gzipSync } from 'node:zlib'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { fault } from '../../model/fault.ts'
import { revalidated } from './etags.ts'
import { sendFault } from './problem.ts'
import { isShortage } from '../../model/descriptor-shortage.ts'

/**
 * This path resolves to the same folder from this module in `build/api/http/` and from the bundles in `build/deploy/bundles/`.
 */
const siteFolder = new URL('../../console/site/', import.meta.url)
const pageName = 'index.html'

const types: Readonly<Record<string, string>> = Object.freeze({
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.txt': 'text/plain; charset=utf-8'
})

/** The page loads only its own files, connects only to its own host, and cannot be framed. */
const securityPolicy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self' data:",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'"
].join('; ')

interface SiteFile {
  readonly type: string
  readonly bytes: Buffer
  readonly zipped: Buffer
  readonly etag: string
}

/**
 * Serves the ops console. Its static files contain no cluster data, so they need no credentials. The page gets its data from the
 * other routes, which do need credentials.
 */
export function consoleRoutes(app: FastifyInstance, folder = siteFolder): void {
  // The files are read on the first request, because most hosts never get one.
  let site: Promise<ReadonlyMap<string, SiteFile>> | undefined
  const send = async (request: FastifyRequest, reply: FastifyReply, name: string): Promise<FastifyReply> => {
    site ??= readSite(folder).catch((error: unknown) => {
      site = undefined
      throw error
    })
    const files = await site
    // In a checkout, a build may be replacing the files. It writes the page after the files that the page needs.
    if (!files.has(pageName)) site = undefined
    const file = files.get(name)
    if (file === undefined) return sendFault(reply, fault('not_found', missingText(name)))
    const { type, bytes, zipped, etag } = file
    reply
      .header('content-type', type)
      .header('content-security-policy', securityPolicy)
      .header('vary', 'accept-encoding')
      .header('etag', etag)
      // All names except the page's contain a hash of the content.
      .header('cache-control', name === pageName ? revalidated : 'public, max-age=31536000, immutable')
    if (request.headers['if-none-match'] === etag) return reply.code(304).send()
    return acceptsGzip(request) ? reply.header('content-encoding', 'gzip').send(zipped) : reply.send(bytes)
  }
  const hidden = { schema: { hide: true } }
  app.get('/console', hidden, (request, reply) => send(request, reply, pageName))
  // The page's links are relative to its folder, so that it works behind a proxy that adds a prefix.
  app.get('/console/', hidden, (_request, reply) => reply.redirect('../console', 308))
  app.get<{ Params: { file: string } }>('/console/:file', hidden, (request, reply) => send(request, reply, request.params.file))
}

function missingText(name: string): string {
  return name === pageName
    ? 'this build has no console: run npm run build'
    : 'the console has no such file, perhaps because the host was upgraded: reload the page'
}

async function readSite(folder: URL): Promise<ReadonlyMap<string, SiteFile>> {
  const names = await readdir(folder).catch((error: unknown) => {
    if (isShortage(error)) throw error
    return []
  })
  const files = await Promise.all(names.map(async name => [name, fileOf(name, await readFile(new URL(name, folder)))] as const))
  return new Map(files)
}

function fileOf(name: string, bytes: Buffer): SiteFile {
  const etag = `"${createHash('sha256').update(bytes).digest('hex').slice(0, 16)}"`
  return { type: types[extname(name)] ?? 'application/octet-stream', bytes, zipped: gzipSync(bytes, { level: 9 }), etag }
}

function acceptsGzip(request: FastifyRequest): boolean {
  return /\bgzip\b(?!\s*;\s*q=0(?:\.0*)?\s*(?:,|$))/.test(request.headers['accept-encoding'] ?? '')
}
