import express from 'express'
import { rateLimit } from 'express-rate-limit'
import session from 'express-session'
import { CarillonStore as SessionStore } from 'carillon/express-session'
import { CarillonStore as RateLimitStore } from 'carillon/rate-limit'

/** A box office with three seats. Any number of these apps can share one store. */
export function boxOffice(store, secret) {
  const app = express()
  const shows = store.bucket('shows')

  app.use(rateLimit({ store: new RateLimitStore({ store }), windowMs: 60_000, limit: 20 }))
  app.use(
    session({
      store: new SessionStore({ store }),
      secret,
      resave: false,
      saveUninitialized: false,
      cookie: { maxAge: 30 * 60_000, sameSite: 'lax' }
    })
  )

  app.get('/tickets', (request, response) => response.json(request.session.tickets ?? []))

  app.post('/shows/:show/tickets', async (request, response) => {
    const { show } = request.params
    // One buyer at a time, in all apps together. A real shop would also take the payment while it holds the lock.
    const lock = await store.lock(`show:${show}`, { ttl: 10, waitMs: 10_000 })
    let seat
    try {
      // A set that has failed may turn up later, beside the current value.
      const sold = (await shows.get(show))?.siblings.map(({ value }) => value) ?? []
      seat = Math.max(0, ...sold) + 1
      if (seat <= 3) await shows.set(show, seat, { signal: lock.signal })
    } finally {
      await lock.release()
    }
    if (seat > 3) return response.status(409).json({ error: 'sold out' })
    request.session.tickets = [...(request.session.tickets ?? []), { show, seat }]
    return response.status(201).json({ show, seat })
  })

  return app
}
