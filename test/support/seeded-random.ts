/** Tests draw their random numbers from the generator of `henge bench`. */
export { seededRandom } from '../../src/bench/workload/seeded-random.js';
