import test from 'ava';
import { unevenLoads, wrongOfLoads } from './rebalance-check.ts';

for (const loads of unevenLoads) {
  test(`services under uneven load: ${loads.what}`, t => t.is(wrongOfLoads(loads), undefined));
}
