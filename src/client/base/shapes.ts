/**
 * Keeps the shapes of short-lived objects alive while the app rests.
 *
 * V8's optimized code holds the shapes (maps) that it expects only weakly, and a class does not hold the shape of its
 * finished objects. When a process has rested for some seconds, V8 runs collections that reduce its memory. These find
 * no object of a call, free the shapes, and drop all code that knows one ("embedded weak objects cleared" in
 * `--trace-deopt`). The next burst of calls then runs unoptimized, beside the compiler.
 *
 * So each class on a hot path keeps one blank object, made when its module loads. A real object would keep a user's
 * key, value or closure. An object literal needs none if it runs often and has no spread or computed key: V8 then keeps
 * a template of it.
 */

const kept: Record<string, unknown>[] = [];

/**
 * Stands for any argument of a blank object. Its properties and results are itself, and it converts to 0. A wait for
 * it never ends, so work that a constructor begins stops there.
 */
export const BLANK: never = new Proxy(() => {}, {
  get: (_, name) => (name === Symbol.toPrimitive ? () => 0 : BLANK),
  apply: () => BLANK,
}) as never;

/** The object needs a public field. */
export function keepShape(blank: object): void {
  kept.push(blank as Record<string, unknown>);
}

/**
 * Moves the blank objects to their present shapes. V8 replaces a shape when a field of integers gets its first
 * fraction, and moves an older object only when it is used. An optimized assignment might not do that.
 */
export function updateShapes(): void {
  for (const blank of kept) {
    const [name = ''] = Object.keys(blank);
    Reflect.set(blank, name, blank[name]);
  }
}
