import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import test, { type ExecutionContext } from 'ava';
import { DevProject } from '../fixtures/dev-project.ts';
import { reservePortBlock } from '../fixtures/free-ports.ts';

/* Tests that a server replaces no file that another program has written. */

const port = await reservePortBlock();
const text = 'order 17 was paid\n';

function createProject(t: ExecutionContext): DevProject {
  const project = new DevProject(t, 'shop', port);
  project.write(
    'cluster-configuration.json',
    JSON.stringify({ nodes: { n0: { host: 'localhost', port } } }),
  );
  return project;
}

for (const [path, flag] of [
  ['data/times/n0.csv', '--time'],
  ['data/logs_node_0/metadata.txt', '--text-records'],
  ['data/n0/raft.db', '--sqlite'],
] as const) {
  test.serial(`a server with ${flag} refuses to replace another program's ${path}`, async t => {
    const project = createProject(t);
    project.write(path, text);
    await t.throwsAsync(project.cli('server', 'n0', flag), {
      message: /does not replace it; move it away/,
    });
    t.is(readFileSync(join(project.folder, path), 'utf8'), text);
  });
}

test.serial("a server refuses to replace another program's SQLite database", async t => {
  const project = createProject(t);
  mkdirSync(join(project.folder, 'data/n0'), { recursive: true });
  const database = new DatabaseSync(join(project.folder, 'data/n0/raft.db'));
  database.exec('CREATE TABLE orders (id INTEGER)');
  database.close();
  await t.throwsAsync(project.cli('server', 'n0', '--sqlite'), { message: /does not replace it/ });
});

test.serial(
  "a server leaves another program's file at its log path, and reopens its own files after a kill",
  async t => {
    const project = createProject(t);
    project.write('app.log', text);
    for (let start = 0; start < 2; start += 1) {
      const server = project.start(
        'server',
        'n0',
        '--log-path',
        'app.log',
        '--sqlite',
        '--text-records',
        '--time',
      );
      await server.waitFor(/app\.log is not a log of placement decisions/);
      await server.waitFor(/election won/);
      await project.cli('kv', 'SET', 'user', 'Ada');
      await server.stop('SIGKILL');
    }
    t.is(readFileSync(join(project.folder, 'app.log'), 'utf8'), text);
  },
);
