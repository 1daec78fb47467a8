/** Tests draw their random numbers from the generator of `henge bench`. */
export { seededRandom } from '../../src/cli/load/seeded-random.js';
