import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { supportedFeatureLevel } from '../../src/common/feature-levels.ts';
import { isPastRelease, releases } from './release-table.ts';
import type { TypeGraph } from './type-graph.ts';

const releasesDirectory = 'test/compatibility/releases';
const dataArchive = 'data-directory.json.gz';

const { bin } = JSON.parse(readFileSync('package.json', 'utf8'));
export const programPath: string = bin['gossip-raft'];

export const listRecordedReleases = (): ReleaseFiles[] =>
  readdirSync(releasesDirectory).map(version => new ReleaseFiles(version));

/**
 * The files that `record-release.ts` wrote for one release. They never change, but the next release
 * deletes the pins of names: `surface.txt`, `types.jsonl` and `metrics.txt`.
 */
export class ReleaseFiles {
  readonly version: string;

  constructor(version: string) {
    this.version = version;
  }

  /** Selects the scenarios in the data. A release that is still being made has this build's level. */
  get featureLevel(): number {
    const { version } = this;
    return isPastRelease(version) ? releases[version].featureLevel : supportedFeatureLevel;
  }

  /** Whether the data includes `extension-scenario.ts`, and therefore comes from a secured cluster. */
  get hasExtensions(): boolean {
    return this.featureLevel >= 8;
  }

  path(name: string): string {
    return join(releasesDirectory, this.version, name);
  }

  readLines(name: string): string[] {
    return readFileSync(this.path(name), 'utf8').trimEnd().split('\n');
  }

  writeLines(name: string, lines: readonly string[]): void {
    writeFileSync(this.path(name), `${lines.join('\n')}\n`);
  }

  readJsonLines<Value>(name: string): Value[] {
    return this.readLines(name).map(line => JSON.parse(line));
  }

  writeJsonLines(name: string, values: readonly unknown[]): void {
    const lines = values.map(value => JSON.stringify(value));
    this.writeLines(name, lines);
  }

  /** The access tokens of the recorded data, by label. They are valid nowhere else. */
  readTokens(): Readonly<Record<string, string>> {
    return JSON.parse(readFileSync(this.path('tokens.jsonl'), 'utf8'));
  }

  readTypes(): TypeGraph {
    const [exports, ...nodes] = this.readJsonLines('types.jsonl');
    return { exports, nodes } as TypeGraph;
  }

  writeTypes({ exports, nodes }: TypeGraph): void {
    this.writeJsonLines('types.jsonl', [exports, ...nodes]);
  }

  packDataDirectory(directory: string, names: readonly string[], archive = dataArchive): void {
    const files = names.map(name => [name, readFileSync(join(directory, name), 'base64')]);
    writeFileSync(this.path(archive), gzipSync(JSON.stringify(files)));
  }

  unpackDataDirectory(directory: string, archive = dataArchive): void {
    const json = gunzipSync(readFileSync(this.path(archive))).toString();
    for (const [name, content] of JSON.parse(json)) {
      mkdirSync(dirname(join(directory, name)), { recursive: true });
      writeFileSync(join(directory, name), content, 'base64');
    }
  }
}
