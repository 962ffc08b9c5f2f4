import { measureEntries } from './entries.ts';
import { measureKeys } from './keys.ts';
import { measureServices } from './placement.ts';
import { recordRun } from './record-run.ts';
import { measureSnapshots } from './snapshots.ts';

/*
 * `npm run costs [-- entries | keys 200000 | snapshots 1000000 | services 1000]`: CPU
 * microbenchmarks of writes, historical reads, snapshots and service placement, without network or
 * disk. They assert no thresholds, because those would fail on a busy machine.
 */

recordRun('costs');
const [, , selected, count] = process.argv;
const benchmarks = {
  entries: () => measureEntries(),
  keys: () => measureKeys(Number(count ?? 100_000)),
  services: () => measureServices(Number(count ?? 1000)),
  snapshots: () => measureSnapshots(Number(count ?? 200_000)),
};
if (selected !== undefined && !Object.hasOwn(benchmarks, selected)) {
  console.error(
    `unknown benchmark ${selected}: expected one of ${Object.keys(benchmarks).join(', ')}`,
  );
  process.exitCode = 2;
}
for (const [name, measure] of Object.entries(benchmarks)) {
  if (selected === undefined || selected === name) measure();
}
