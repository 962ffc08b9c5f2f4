/*
 * Pins the built version in test/compatibility/releases/VERSION. Run it once per release, in a
 * checkout of the release commit:
 *
 *   node dist/test/compatibility/record-release.js
 *
 * Release 0.3.0 predates this folder; the compiled folder was copied into a build of 3bcb60c.
 */
import { mkdirSync } from 'node:fs';
import { version } from '../../src/index.ts';
import { generateSamples } from './encodings.ts';
import { recordData } from './record-data.ts';
import { ReleaseFiles } from './release-files.ts';
import { listSurface } from './surface.ts';
import { extractPackageTypes } from './type-graph.ts';

const release = new ReleaseFiles(version);
if (mkdirSync(release.path(''), { recursive: true }) === undefined) {
  throw new Error(`release ${version} is already recorded: raise the version in package.json`);
}
release.writeTypes(extractPackageTypes());
release.writeLines('surface.txt', await listSurface());
const samples = [...generateSamples()].map(sample => sample.join('\t'));
release.writeLines('encodings.tsv', samples);
await recordData(release);
