import { readdirSync, readFileSync } from 'node:fs';
import test from 'ava';
import { nodeFlags } from '../../src/launcher/node-command.ts';

test('start scripts pass the same Node.js flags as the CLI', t => {
  const scripts = readdirSync('scripts', { withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(({ name }) => `scripts/${name}`);
  const invocations = ['package.json', 'start-server.sh', 'start-client.sh', ...scripts]
    .map(path => ({ path, text: readFileSync(path, 'utf8').replaceAll(/[",]/g, '') }))
    .filter(({ text }) => text.includes(nodeFlags[0] ?? ''))
    .flatMap(({ path, text }) =>
      [...text.matchAll(/node (?:--\S+ )+/g)]
        .map(([command]) => ({ path, command }))
        .filter(({ command }) => command.includes('--initial-old-space-size')),
    );
  t.deepEqual(new Set(invocations.map(({ path }) => path)).size, 6);
  for (const { path, command } of invocations) t.is(command, `node ${nodeFlags.join(' ')} `, path);
  t.true(readFileSync('scripts/deploy/host.js', 'utf8').includes(`['${nodeFlags.join("', '")}']`));
});
