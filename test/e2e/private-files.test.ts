import { chmodSync, existsSync, mkdirSync, readdirSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { DevProject } from '../fixtures/dev-project.ts';
import { reservePortBlock } from '../fixtures/free-ports.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { until } from '../fixtures/until.ts';

const port = await reservePortBlock();
const test = testUnless(process.platform === 'win32' ? 'needs POSIX file modes' : undefined);

const publicFiles = [
  'prod/cluster-configuration.json',
  'prod/tls/ca.pem',
  'prod/tls/gateway.pem',
  'prod/tls/servers/n0.pem',
];
const isGitIgnore = (path: string): boolean => basename(path) === '.gitignore';

const listReadableFiles = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter(path => !path.startsWith('.git/') && !isGitIgnore(path))
    .filter(path => {
      const stats = statSync(join(folder, path), { throwIfNoEntry: false });
      return stats?.isFile() === true && (stats.mode & 0o077) !== 0;
    })
    .sort();

test('git and other accounts get the configuration, but no secret and no copy of the data', async t => {
  const project = new DevProject(t, 'shop', port);
  for (const path of ['prod/data/n0', 'prod/data/logs_node_0', 'backups', 'restored/n0'])
    mkdirSync(join(project.folder, path), { recursive: true });
  await project.cli('init', '--dir', 'prod', `n0=localhost:${port}`);
  const config = ['--config', 'prod/cluster-configuration.json'];
  const access = [...config, '--token-file', 'prod/admin.token'];
  const startServer = async () => {
    const server = project.start('server', 'n0', '--sqlite', '--text-records', ...config);
    await server.waitFor(/election won/);
    await project.cli('kv', 'SET', 'card', '4111', ...access);
    return server;
  };
  const server = await startServer();
  await project.cli('token', 'create', 'admin', '--out', 'second.token', ...access);
  await project.cli('user', 'add', 'app', 'admin', ...access);
  await project.cli('user', 'remove', 'app', ...access);
  await until('the revocation', () =>
    existsSync(join(project.folder, 'prod/tls/revoked-access.jsonl')),
  );
  await project.cli('backup', 'shop.backup', ...access);
  await project.cli('backup', 'backups/', ...access);
  await project.cli('restore', 'backups/', '--data-dir', 'restored', ...config);
  await project.cli('export', 'restored/n0', 'shop.jsonl');
  t.deepEqual(listReadableFiles(project.folder), publicFiles);
  t.deepEqual(
    project.listUntrackedFiles().filter(path => !isGitIgnore(path)),
    publicFiles,
  );

  await server.stop('SIGTERM');
  chmodSync(join(project.folder, 'prod/data/n0/raft.db'), 0o644);
  await startServer();
  t.deepEqual(listReadableFiles(project.folder), publicFiles, 'an older raft.db becomes private');
});
