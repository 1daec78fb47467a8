import { CACHE_MANAGER, CacheInterceptor, CacheKey } from '@nestjs/cache-manager';
import {
  Controller,
  Get,
  HttpCode,
  Inject,
  Param,
  Post,
  Session,
  UnauthorizedException,
  UseInterceptors,
} from '@nestjs/common';
import type { Cache } from 'cache-manager';
import type { SessionData } from 'express-session';
import { ProductsService } from './products.service.js';

const LIST = 'products';

@Controller('products')
export class ProductsController {
  constructor(
    private readonly products: ProductsService,
    @Inject(CACHE_MANAGER) private readonly cache: Cache,
  ) {}

  @Get()
  @UseInterceptors(CacheInterceptor)
  @CacheKey(LIST)
  async list() {
    return { loadedBy: process.env.PORT, products: await this.products.findAll() };
  }

  @Post(':id/raise')
  @HttpCode(204)
  async raise(@Param('id') id: string, @Session() session: SessionData) {
    if (session.user === undefined) throw new UnauthorizedException('Log in first.');
    // Change the database first, and then delete what was cached.
    await this.products.raisePrice(id);
    await this.cache.del(LIST);
  }
}
