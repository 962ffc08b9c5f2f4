import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import test from 'ava';

const run = promisify(execFile);
const readPage = (path: string): string => readFileSync(`site/dist/${path}`, 'utf8');

// The build also fails on a dead link.
test('npm run site builds the manual, the SDK reference and the OpenAPI page', async t => {
  t.timeout(15 * 60_000);
  await run('npm', ['run', 'site']);
  t.true(readPage('docs/quick-start.html').includes('put_all'));
  t.true(readPage('sdk/gossip-raft/client/index.html').includes('createClient'));
  t.true(readPage('index.html').includes('href="/icon.svg"'));
  t.regex(readPage('icon.svg'), /<svg/);
  t.true('/put_all' in JSON.parse(readPage('openapi/openapi.json')).paths);
});
