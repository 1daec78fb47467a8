/** The checker for lost writes: the history of one key, and a ledger of many. */
export { type Change, type Judgement, KeyHistory, type State } from './key-history.js';
export { type Audit, Ledger } from './ledger.js';
