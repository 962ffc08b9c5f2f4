import test from 'ava';
import ts from 'typescript';
import { readSources, type Source } from './sources.ts';

/*
 * A secret or a copy of the data is created with `createPrivateFile`, or with mode 0600 in a folder
 * of `createPrivateFolder`. This test lists every other call in `src` that can create a file.
 */

/** The files and folders of `src` that write only into a private folder. */
const privateFolderWriters = [
  'backup/stores/folder-store.ts',
  'cli/run/agent-process.ts',
  'common/platform/private-files.ts',
  'logging/',
  'orchestrator/drivers/',
  'orchestrator/logs/',
  'server/core/csv-file.ts',
  'server/diagnostics/disk-probe.ts',
  'server/mirrors/text-mirror.ts',
  'storage/fs/',
];

/** The files and folders of `src` whose calls need no mode or no such folder, with the reason. */
const exceptions: Readonly<Record<string, string>> = {
  'cli/backup/backup.ts': 'standard output',
  'cli/cluster/import-configuration.ts': 'a configuration',
  'cli/machines/code-supervisor.ts': 'a setting in /proc',
  'cli/run/ensure-configuration.ts': 'a configuration',
  'cli/startup/': 'compiled code',
  'cli/tools/evaluation/': 'measurements of generated load',
  'common/platform/flock.ts': 'an empty lock file',
  'common/platform/git-ignore.ts': '.gitignore',
  'config/port-claims.ts': 'the path of a configuration',
  'launcher/server-process.ts': 'the log of a test or a trial',
  'orchestrator/discovery/relay-container.ts': "the relay's program",
  'orchestrator/drivers/container/inline-files.ts':
    'files with the mode that a container needs, below a folder with mode 0700',
  'security/access-record.ts': 'it appends to a file with mode 0600 that git ignores',
  'security/issuing/write-files.ts': 'certificates and configurations',
  'server/mirrors/sqlite-thread.ts': 'SQLite opens a private file',
  'server/services/decision-file.ts': 'placement decisions',
  'storage/fs/file-system.ts': 'a copy keeps its mode, and `openLogFile` passes 0600',
  'storage/fs/windows-lock.ts': 'an empty lock file',
  'testing/test-cluster.ts': 'a configuration',
};

const creatorPattern = /^(?:writeFile|appendFile|createWriteStream|copyFile|cp|open)(?:Sync)?$/;

/** Returns the text of each call that may create a file. */
function listCreatingCalls({ path, text }: Source): string[] {
  const imported = [
    ...text.matchAll(/^import ([^;]*) from '(?:node:fs[^']*|node:sqlite)'/gm),
  ].flatMap(([, names = '']) => names.match(/\w+/g) ?? []);
  if (imported.length === 0) return [];
  const calls: string[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isCallExpression(node) || ts.isNewExpression(node)) {
      const [first = '', member = first] = node.expression.getText().split('.');
      if (imported.includes(first) && (creatorPattern.test(member) || member === 'DatabaseSync'))
        calls.push(node.getText());
    }
    ts.forEachChild(node, visit);
  };
  visit(ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true));
  return calls.filter(call => !/'r\+?'|O_RDONLY/.test(call));
}

const calls = readSources('src').flatMap(source =>
  listCreatingCalls(source).map(call => ({ path: source.path.slice('src/'.length), call })),
);
const isListed = (path: string, rows: readonly string[]): boolean =>
  rows.some(row => path.startsWith(row));

test('every call that creates a file makes it private, or is a listed exception', t => {
  const isPrivate = ({ path, call }: (typeof calls)[number]): boolean =>
    isListed(path, privateFolderWriters) && /0o600|privateFileMode/.test(call);
  t.deepEqual(
    calls.filter(call => !isPrivate(call) && !isListed(call.path, Object.keys(exceptions))),
    [],
  );
});

test('every listed writer creates files', t => {
  const rows = [...privateFolderWriters, ...Object.keys(exceptions)];
  t.deepEqual(
    rows.filter(row => !calls.some(({ path }) => path.startsWith(row))),
    [],
  );
});
