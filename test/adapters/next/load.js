/** The data of these routes comes from the test's server, which counts the loads of each name. */
export async function load(name, options) {
  if (name === 'built') return 'built';
  return (await fetch(`${process.env.ORIGIN}/${name}`, options)).text();
}

/** Fails while the test's server does. */
export async function loadOrFail(name, options) {
  const text = await load(name, options);
  if (text.includes('failed')) throw new Error(`${name} cannot be loaded`);
  return text;
}

/** The names that the build renders. */
export const BUILT = Array.from({ length: 8 }, (_, index) => `early${index}`);
