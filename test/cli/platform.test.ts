import { spawnSync } from 'node:child_process';
import test from 'ava';

const asWindows = 'data:text/javascript,Object.defineProperty(process,"platform",{value:"win32"})';

for (const command of ['server n0', 'worker --queue q --exec true']) {
  test(`the command "${command}" fails on native Windows with a message that recommends WSL 2`, t => {
    const args = ['--import', asWindows, 'dist/main.js', ...command.split(' '), '-c', 'missing'];
    const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
    t.is(status, 1);
    t.regex(stderr, /^gossip-raft: .*native Windows.*WSL 2.*\n$/);
  });
}
