import { measureEntries } from './entries.ts';
import { measureKeys } from './keys.ts';
import { measureServices } from './placement.ts';
import { measureSnapshots } from './snapshots.ts';

/*
 * `npm run costs [-- entries | keys 200000 | snapshots 1000000 | services 1000]`: CPU
 * microbenchmarks of writes, historical reads, snapshots and service placement, without network or
 * disk. They assert no thresholds, because those would fail on a busy machine.
 */

const [, , only, count] = process.argv;
const parts = {
  entries: () => measureEntries(),
  keys: () => measureKeys(Number(count ?? 100_000)),
  services: () => measureServices(Number(count ?? 1000)),
  snapshots: () => measureSnapshots(Number(count ?? 200_000)),
};
if (only !== undefined && !Object.hasOwn(parts, only)) {
  console.error(`unknown benchmark ${only}: expected one of ${Object.keys(parts).join(', ')}`);
  process.exitCode = 2;
}
for (const [name, measure] of Object.entries(parts)) {
  if (only === undefined || only === name) measure();
}
