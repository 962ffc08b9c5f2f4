import test from 'ava';
import { checkRebalancing, unevenLoads } from './rebalance-check.ts';

for (const loads of unevenLoads) {
  test(`rebalancing service instances between unevenly loaded nodes: ${loads.what}`, t =>
    t.is(checkRebalancing(loads), undefined));
}
