import { Bind, Controller, Module, Param, Post } from '@nestjs/common'
import { Store } from 'carillon'
import { StoreModule } from './store-module'

@Controller('visits')
export class Visits {
  constructor(private readonly store: Store) {}

  @Post(':page')
  @Bind(Param('page'))
  async add(page: string) {
    const visits = this.store.bucket<{ count: number }>('visits')
    await visits.update(page, before => ({ count: (before?.count ?? 0) + 1 }), { ttl: 3_600 })
    return (await visits.get(page))?.value
  }
}

@Module({ imports: [StoreModule], controllers: [Visits] })
export class AppModule {}
