/**
 * An Express app with sessions, a rate limit and a lock. It needs no cluster:
 *
 *     npm install express express-session express-rate-limit     # in your own project, beside carillon
 *     node examples/express-app/main.mjs
 *     curl -c jar -b jar -X POST localhost:8080/shows/tosca/tickets
 *     curl -c jar -b jar localhost:8080/tickets
 */
import * as carillon from 'carillon'
import { boxOffice } from './app.mjs'

// For a cluster: await carillon.connect({ servers: 'nats://127.0.0.1:7421' })
const store = await carillon.openStore({ data: './data/box-office' })

const { PORT = '8080', SESSION_SECRET = 'only for trying it out' } = process.env
const server = boxOffice(store, SESSION_SECRET).listen(Number(PORT), '127.0.0.1', error => {
  if (error) throw error
  console.log(`http://127.0.0.1:${server.address().port}`)
})
process.once('SIGINT', () => server.close(() => void store.close()))
