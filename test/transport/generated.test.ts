import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';

const run = promisify(execFile);
const folder = 'src/transport/generated';

test('the generated types and schema are up to date with the proto files', async t => {
  const target = mkdtempSync(join(tmpdir(), 'gossip-raft-types-'));
  t.teardown(() => rmSync(target, { recursive: true }));
  const { scripts } = JSON.parse(readFileSync('package.json', 'utf8'));
  const [program = '', ...flags] = scripts.generate.split(' ') as string[];
  const elsewhere = flags.map(flag => (flag.startsWith('--outDir') ? `--outDir=${target}` : flag));
  await run(join('node_modules/.bin', program), elsewhere);
  await run(process.execPath, ['scripts/embed-proto.js', target]);
  const files = readdirSync(target, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));
  t.true(files.length > 30);
  for (const file of files) {
    const checkedInPath = file.replace(target, folder);
    t.is(readFileSync(checkedInPath, 'utf8'), readFileSync(file, 'utf8'), checkedInPath);
  }
});
