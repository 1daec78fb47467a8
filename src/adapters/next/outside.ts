/** Runs the adapter's work outside Next's async context of a request, but within the request's trace. */
import { AsyncLocalStorage } from 'node:async_hooks';

/** All copies of @opentelemetry/api 1.x, also the one in Next, share their context manager under this name. */
const OPENTELEMETRY = Symbol.for('opentelemetry.js.api.1');

interface ContextManager {
  active(): unknown;
  with<T>(context: unknown, work: () => T): T;
}

/** Call it outside any render. The result runs work in the async context of this call, under its own caller's span. */
export function captureOutside(): <T>(work: () => T) => T {
  const outside = AsyncLocalStorage.snapshot();
  return (work) => {
    const manager: ContextManager | undefined = Reflect.get(globalThis, OPENTELEMETRY)?.context;
    if (manager === undefined) return outside(work);
    const context = manager.active();
    return outside(() => manager.with(context, work));
  };
}
