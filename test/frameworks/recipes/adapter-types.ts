// The adapters have the types that Fastify and Hono expect. This file is only compiled.
import session from '@fastify/session'
import type { Store } from 'carillon'
import Sessions from 'carillon/express-session'
import Limits from 'carillon/rate-limit'
import Fastify from 'fastify'
import { Hono } from 'hono'
import { rateLimiter } from 'hono-rate-limiter'

declare const store: Store
await Fastify().register(session, { store: new Sessions({ store }), secret: 'secret' })
new Hono().use(rateLimiter({ store: new Limits({ store }), keyGenerator: context => context.req.path }))
