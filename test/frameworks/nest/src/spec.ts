import { Test } from '@nestjs/testing'
import { BadRequest, Store } from 'carillon'
import { testStore } from 'carillon/testing'
import { AppModule, Visits } from './app-module'

afterEach(() => jest.useRealTimers())

test('a test store in place of the real one → visits expire with its clock', async () => {
  const store = await testStore()
  const app = await Test.createTestingModule({ imports: [AppModule] })
    .overrideProvider(Store)
    .useValue(store)
    .compile()
  await app.get(Visits).add('home')
  expect(await app.get(Visits).add('home')).toStrictEqual({ count: 2 })
  await store.advance(3_600_000)
  expect(await app.get(Visits).add('home')).toStrictEqual({ count: 1 })
  await expect(store.bucket('visits').get('')).rejects.toBeInstanceOf(BadRequest)
  await app.close()
})

test('the real store, opened under fake timers → it answers, and their time does not touch it', async () => {
  jest.useFakeTimers({ now: 0 })
  const app = await Test.createTestingModule({ imports: [AppModule] }).compile()
  const store = app.get(Store)
  const lock = await store.lock('report')
  const adding = app.get(Visits).add('faked')
  jest.advanceTimersByTime(86_400_000)
  expect(await adding).toStrictEqual({ count: 1 })
  const keys = []
  for await (const key of store.bucket('visits').keys()) keys.push(key)
  expect(keys).toContain('faked')
  await store.bucket('files').set('logo', Uint8Array.of(1, 2))
  expect((await store.bucket('files').get('logo'))?.value).toBeInstanceOf(Uint8Array)
  expect(lock.signal.aborted).toBe(false)
  expect(jest.getTimerCount()).toBe(0)
  await lock.release()
  await app.close()
})
