/** The data of these routes comes from the test's server, which counts the loads of each name. */
export async function load(name, options) {
  if (name === 'built') return 'built';
  return (await fetch(`${process.env.ORIGIN}/${name}`, options)).text();
}
