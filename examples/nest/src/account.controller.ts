import { promisify } from 'node:util';
import { BadRequestException, Body, Controller, Get, HttpCode, Post, Req, Session } from '@nestjs/common';
import { minutes, Throttle } from '@nestjs/throttler';
import type { Request } from 'express';
import type { SessionData } from 'express-session';

declare module 'express-session' {
  interface SessionData {
    user?: string;
  }
}

@Controller()
export class AccountController {
  @Get()
  home(@Session() session: SessionData) {
    return { user: session.user ?? null, routes: ['GET /products', 'POST /login', 'POST /products/:id/raise'] };
  }

  /** Five attempts a minute, on all instances together. A sixth blocks the caller for ten minutes. */
  @Throttle({ default: { limit: 5, blockDuration: minutes(10) } })
  @Post('login')
  @HttpCode(200)
  async logIn(@Req() request: Request, @Body('name') name: unknown) {
    if (typeof name !== 'string' || name === '' || name.length > 40) {
      throw new BadRequestException('A name has 1 to 40 characters.');
    }
    await promisify(request.session.regenerate).call(request.session);
    request.session.user = name;
    // Saved before the response, so that the user sees a failure.
    await promisify(request.session.save).call(request.session);
    return { user: name };
  }

  @Post('logout')
  @HttpCode(204)
  async logOut(@Req() request: Request) {
    await promisify(request.session.destroy).call(request.session);
  }
}
