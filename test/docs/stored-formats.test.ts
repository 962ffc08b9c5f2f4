import { basename } from 'node:path';
import test from 'ava';
import { supportedFeatureLevel } from '../../src/common/feature-levels.ts';
import { version } from '../../src/index.ts';
import { readSources } from '../architecture/sources.ts';
import { captureAll, readPage } from './pages.ts';

/** The table's name for the format that each source file defines. */
const formatsByFile: Readonly<Record<string, string>> = {
  'segment.ts': 'Log segment',
  'metadata-document.ts': '`metadata.json`',
  'snapshot-file.ts': 'Snapshot',
  'backup-file.ts': 'Backup',
  'objects.ts': 'Continuous backup',
  'sqlite-thread.ts': '`raft.db`',
};

const page = readPage('docs/reference/versions.md');
const listVersions = (format: string): number[] =>
  captureAll(page, new RegExp(`^\\| ${format} \\| (\\d+) \\| [^|]+ \\| [^|]+ \\|$`, 'gm')).map(
    Number,
  );
const sortNames = (names: string[]): string[] => names.sort((a, b) => a.localeCompare(b));
const countTo = (length: number): number[] => Array.from({ length }, (_, index) => index + 1);

test('the page on versions has one row for every feature level', t => {
  const levels = captureAll(page, /^\| (\d+) \| (?:[\d.]+|Unreleased) \| [^|]+ \|$/gm);
  t.deepEqual(levels.map(Number), countTo(supportedFeatureLevel));
  t.true(version.endsWith('-dev') || !page.includes('Unreleased'), `name ${version} in the table`);
});

test('the page on versions has one row for every version of every stored format', t => {
  // Search the source instead of importing the constants, so that a new format is noticed too.
  const definitions = readSources('src')
    .map(({ path, text }) => ({
      file: basename(path),
      versions: captureAll(text, /const \w*(?:format|schema)Version = (\d+)/gi).map(Number),
    }))
    .filter(({ versions }) => versions.length > 0);
  t.deepEqual(
    sortNames(definitions.map(({ file }) => file)),
    sortNames(Object.keys(formatsByFile)),
  );
  for (const { file, versions } of definitions) {
    const format = formatsByFile[file] ?? file;
    t.deepEqual(listVersions(format), countTo(Math.max(...versions)), format);
  }
});
