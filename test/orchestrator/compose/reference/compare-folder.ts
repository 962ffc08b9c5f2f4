import { readdirSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { compareWithReference } from './compare.ts';

/*
 * Usage: npm run compare:compose -- FOLDER...
 *
 * Checks every Compose file below the folders that `docker-compose config` accepts and that has no
 * `build`. Exits with 1 if a file is read differently from the reference without a warning.
 */

const paths = process.argv.slice(2).flatMap(folder =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter(path => /compose[^/]*\.ya?ml$/.test(path))
    .sort()
    .map(path => resolve(folder, path)),
);
const counts = { invalid: 0, build: 0, compared: 0, passed: 0, warned: 0, silent: 0 };
for (const path of paths) {
  const result = compareWithReference({ folder: dirname(path), files: [basename(path)] });
  if (result === undefined || result.hasBuild) {
    counts[result === undefined ? 'invalid' : 'build'] += 1;
    continue;
  }
  counts.compared += 1;
  counts.passed += Number(result.errors.length === 0);
  counts.warned += Number(result.warned.length > 0);
  counts.silent += Number(result.silent.length > 0);
  for (const error of result.errors) console.log(`refused\t${path}\t${error}`);
  for (const difference of result.silent) console.log(`differs\t${path}\t${difference}`);
}
const percent = ((100 * counts.passed) / Math.max(1, counts.compared)).toFixed(1);
console.log(
  `${paths.length} files: ${counts.invalid} refused by the reference or empty, ${counts.build} with build`,
);
console.log(`${counts.passed} of the other ${counts.compared} pass --check (${percent} %)`);
console.log(`${counts.warned} differ with a warning, ${counts.silent} without one`);
process.exitCode = Number(counts.silent > 0 || counts.compared === 0);
