export { seededRandom } from '../../src/cli/load/seeded-random.js';
