import { CacheModule } from '@nestjs/cache-manager';
import { type MiddlewareConsumer, Module, type NestModule } from '@nestjs/common';
import { APP_GUARD } from '@nestjs/core';
import { minutes, ThrottlerGuard, ThrottlerModule } from '@nestjs/throttler';
import session from 'express-session';
import { Henge } from 'henge';
import { KeyvHenge } from 'henge/keyv';
import { HengeThrottlerStorage } from 'henge/rate-limit';
import { HengeSessionStore } from 'henge/session';
import { Keyv } from 'keyv';
import { AccountController } from './account.controller.js';
import { HengeModule } from './henge.module.js';
import { ProductsController } from './products.controller.js';
import { ProductsService } from './products.service.js';

@Module({
  imports: [
    HengeModule,
    CacheModule.registerAsync({
      inject: [Henge],
      useFactory: (henge: Henge) => ({ stores: [new Keyv(new KeyvHenge(henge))], ttl: minutes(5) }),
    }),
    ThrottlerModule.forRootAsync({
      inject: [Henge],
      useFactory: (henge: Henge) => ({
        storage: new HengeThrottlerStorage(henge, { name: 'shop' }),
        throttlers: [{ ttl: minutes(1), limit: 60 }],
      }),
    }),
  ],
  controllers: [AccountController, ProductsController],
  providers: [ProductsService, { provide: APP_GUARD, useClass: ThrottlerGuard }],
})
export class AppModule implements NestModule {
  constructor(private readonly henge: Henge) {}

  configure(consumer: MiddlewareConsumer): void {
    const sessions = session({
      store: new HengeSessionStore(this.henge),
      secret: process.env.SESSION_SECRET ?? 'for this example only',
      resave: false,
      saveUninitialized: false,
      cookie: { maxAge: minutes(30), sameSite: 'lax' },
    });
    consumer.apply(sessions).forRoutes(AccountController, ProductsController);
  }
}
