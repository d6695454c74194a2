import { openStore } from 'carillon'
import express from 'express'
import { edition } from './edition.mjs'

const notes = (await openStore({ data: './data/app' })).bucket('notes')

express()
  .get('/', (_, response) => response.json({ edition }))
  .put('/:key', async (request, response) => response.json(await notes.set(request.params.key, edition)))
  .get('/:key', async (request, response) => response.json((await notes.get(request.params.key))?.value ?? null))
  .listen(Number(process.env.PORT), '127.0.0.1')
