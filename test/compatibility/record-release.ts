/*
 * Pins the built version in test/compatibility/releases/VERSION. `npm run release` runs this file.
 *
 * To record an earlier commit, copy this folder and test/fixtures into a checkout of that commit,
 * set the version, build, and run `node dist/test/compatibility/record-release.js`.
 */

import { mkdirSync } from 'node:fs';
import { supportedFeatureLevel } from '../../src/common/feature-levels.ts';
import { version } from '../../src/index.ts';
import { generateSamples } from './encodings.ts';
import { describeOperationRules } from './operation-rules.ts';
import { recordData } from './record-data.ts';
import { recordTarget } from './recorded-target.ts';
import { ReleaseFiles } from './release-files.ts';
import { listSurface } from './surface.ts';
import { extractPackageTypes } from './type-graph.ts';

const release = new ReleaseFiles(version);
if (mkdirSync(release.path(''), { recursive: true }) === undefined) {
  throw new Error(`release ${version} is already recorded: raise the version in package.json`);
}
release.writeTypes(extractPackageTypes());
release.writeLines('surface.txt', await listSurface());
const samples = [...generateSamples()];
release.writeLines(
  'encodings.tsv',
  samples.map(sample => sample.join('\t')),
);
release.writeLines('operation-rules.tsv', describeOperationRules(samples, supportedFeatureLevel));
await recordData(release);
await recordTarget(release);
