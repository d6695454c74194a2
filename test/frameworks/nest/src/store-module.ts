import { Global, Module, type OnApplicationShutdown } from '@nestjs/common'
import { openStore, Store } from 'carillon'

@Global()
@Module({
  providers: [{ provide: Store, useFactory: () => openStore({ data: './data/app', allowExitOnIdle: true }) }],
  exports: [Store]
})
export class StoreModule implements OnApplicationShutdown {
  constructor(private readonly store: Store) {}

  onApplicationShutdown() {
    return this.store.close()
  }
}
