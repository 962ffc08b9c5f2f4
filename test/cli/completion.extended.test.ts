import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { runCli } from '../fixtures/cli-runner.ts';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { until } from '../fixtures/until.ts';

/** The text before the Tab key, and the arguments after it. */
const cases = [
  ['doct', 'doctor'],
  ['job prom', 'job promote'],
  ['tls rotate-ca reis', 'tls rotate-ca reissue'],
  ['log --foll', 'log --follow'],
  ['job add emails --token-f', 'job add emails --token-file'],
  ['server n0 --log-format js', 'server n0 --log-format json'],
  ['server n0 --log-format=js', 'server n0 --log-format=json'],
  ['security mode req', 'security mode require'],
  ['kv COMP', 'kv COMPACT'],
  ['put ord', 'put orders.ndjson'],
  ['status --ca ord', 'status --ca orders.ndjson'],
  ['status ord', 'status ord'],
  ['put --skip ord', 'put --skip ord'],
  ['status --foll', 'status --foll'],
] as const;

async function prepare(t: ExecutionContext, shell: string): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'orders.ndjson'), '');
  writeFileSync(join(folder, 'calls'), '');
  writeFileSync(join(folder, '_gossip-raft'), (await runCli(['completion', shell])).stdout);
  return folder;
}

const zshSetup = 'autoload -U compinit; compinit -u -D';
for (const [title, shell, setup] of [
  ['bash', 'bash --norc -i', 'eval "$(cat _gossip-raft)"'],
  ['zsh', 'zsh -f -i', `${zshSetup}; eval "$(cat _gossip-raft)"`],
  ['zsh, with the script in fpath,', 'zsh -f -i', `fpath=($PWD $fpath); ${zshSetup}`],
] as const) {
  const [name = ''] = shell.split(' ');
  testUnless(missingProgram(name) ?? missingProgram('script'))(
    `the Tab key in ${title} completes commands, flags, choices and files`,
    async t => {
      const folder = await prepare(t, name);
      // `script` gives the shell a terminal.
      const terminal = spawn('script', ['-qc', shell, '/dev/null'], {
        cwd: folder,
        env: { ...process.env, HOME: folder, TERM: 'xterm', SHELL: '/bin/sh' },
        stdio: ['pipe', 'ignore', 'inherit'],
      });
      t.teardown(() => void terminal.kill('SIGKILL'));
      const readCalls = () => readFileSync(join(folder, 'calls'), 'utf8').split('\n').slice(0, -1);
      terminal.stdin.write(`${setup}; gossip-raft() { echo "$*" >> calls; }; gossip-raft ready\n`);
      await until('the shell to start', () => readCalls().length === 1);
      for (const [index, [typed, expected]] of cases.entries()) {
        terminal.stdin.write(`gossip-raft ${typed}\t\n`);
        t.is(await until(typed, () => readCalls()[index + 1]), expected);
      }
      terminal.stdin.write('exit\n');
      await once(terminal, 'exit');
    },
  );
}

testUnless(missingProgram('fish'))('fish completes commands, flags, choices and files', async t => {
  const folder = await prepare(t, 'fish');
  const queries = cases.map(([typed]) => `complete -C 'gossip-raft ${typed}'; echo ===`);
  const script = ['function gossip-raft; end', 'source _gossip-raft', ...queries].join('\n');
  const options = { cwd: folder, env: { ...process.env, HOME: folder }, encoding: 'utf8' } as const;
  const outputs = execFileSync('fish', ['--no-config', '-c', script], options).split('===\n');
  for (const [index, [typed, expected]] of cases.entries()) {
    const offered = outputs[index]?.match(/^[^\t\n]+/gm) ?? [];
    t.deepEqual(offered, typed === expected ? [] : expected.split(' ').slice(-1), typed);
  }
});
