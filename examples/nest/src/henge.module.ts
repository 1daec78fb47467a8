import { Global, Module, type OnApplicationShutdown } from '@nestjs/common';
import { Henge } from 'henge';

/** One client for the whole app. It connects in the background, so the app starts while the cache is down. */
@Global()
@Module({
  providers: [
    { provide: Henge, useFactory: () => new Henge(process.env.HENGE_URL, { deadlineMs: 5_000, largeValues: true }) },
  ],
  exports: [Henge],
})
export class HengeModule implements OnApplicationShutdown {
  constructor(private readonly henge: Henge) {}

  onApplicationShutdown(): Promise<void> {
    return this.henge.close();
  }
}
