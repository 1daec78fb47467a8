/** An API whose cache, sessions and rate limits are shared by all its instances. app.module.ts sets them up. */
import 'reflect-metadata';
import { NestFactory } from '@nestjs/core';
import { AppModule } from './app.module.js';

const app = await NestFactory.create(AppModule, { logger: ['error', 'warn'] });
app.enableShutdownHooks();
await app.listen(process.env.PORT ?? 3201, '127.0.0.1');
