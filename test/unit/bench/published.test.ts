import { expect, test } from 'vitest';
import { outdatedFiles } from '../../../bench/publish.js';

test('the published figures are those of the stored result; `npm run bench -- publish` renews them', async () => {
  expect(await outdatedFiles()).toEqual([]);
});
