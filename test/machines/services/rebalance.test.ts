import test from 'ava';
import { checkRebalancing, unevenLoads } from './rebalance-check.ts';

for (const loads of unevenLoads) {
  test(`services under uneven load: ${loads.what}`, t => t.is(checkRebalancing(loads), undefined));
}
