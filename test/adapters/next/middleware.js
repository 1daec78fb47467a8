/** Runs in the edge runtime, into which Next bundles the cache handler. */
export const config = { matcher: '/edge' };

export const middleware = () => new Response('edge');
