const henge = import.meta.resolve('henge/next');

export default {
  cacheHandler: henge, // pages, route handlers, fetch
  cacheHandlers: { default: henge, remote: henge }, // 'use cache'
  cacheComponents: true, // only if the app has 'use cache'
};
