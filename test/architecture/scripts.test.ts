import { readdirSync, readFileSync } from 'node:fs';
import test from 'ava';
import { nodeFlags } from '../../src/cli/node-command.ts';

test('whatever starts servers gives Node.js the flags that the program itself gives it', t => {
  const scripts = readdirSync('scripts').map(name => `scripts/${name}`);
  const starts = ['package.json', 'start-server.sh', 'start-client.sh', ...scripts]
    .map(path => ({ path, text: readFileSync(path, 'utf8').replaceAll(/[",]/g, '') }))
    .filter(({ text }) => text.includes(nodeFlags[0] ?? ''))
    .flatMap(({ path, text }) =>
      [...text.matchAll(/node --enable(-[\w-]+(?:=\S+)? -)+\S+ /g)].map(([words]) => ({
        path,
        words,
      })),
    );
  t.deepEqual(new Set(starts.map(({ path }) => path)).size, 6);
  for (const { path, words } of starts) t.is(words, `node ${nodeFlags.join(' ')} `, path);
});
