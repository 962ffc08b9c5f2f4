import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import test from 'ava';

const { engines } = JSON.parse(readFileSync('package.json', 'utf8'));
const majorMin = Number.parseInt(engines.node.replace('>=', ''), 10);

function runAs(version: string) {
  const preload = `Object.defineProperty(process.versions, 'node', { value: '${version}' })`;
  const args = ['--import', `data:text/javascript,${preload}`, 'dist/main.js', '--version'];
  return spawnSync(process.execPath, args, { encoding: 'utf8' });
}

test('the CLI refuses a Node.js that is older than package.json allows', t => {
  const version = `${majorMin - 1}.9.0`;
  t.like(runAs(version), {
    status: 1,
    stdout: '',
    stderr: `gossip-raft: Node.js ${version} is too old; install Node.js ${majorMin} or later\n`,
  });
  t.like(runAs(`${majorMin}.0.0`), { status: 0, stderr: '' });
});

test('the CLI loads no other module before it has checked the version', t => {
  t.notRegex(readFileSync('dist/main.js', 'utf8'), /^import\b/m);
});
