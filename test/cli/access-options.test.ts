import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import type { Command } from 'commander';
import { createProgram } from '../../src/cli/program.ts';
import { readAccessOptions } from '../../src/cli/support/access.ts';
import { createToken } from '../../src/security/token.ts';
import { cliAccessCases } from './access-cases.ts';

/** These commands work on local files or start a cluster of their own. */
const offlineCommands = [
  ...['init', 'security init', 'security mode', 'tls', 'config import', 'recover', 'export'],
  ...['loganalyze', 'simulate', 'evaluate', 'completion'],
];
/** These commands authenticate with a certificate or an invitation. */
const certificateCommands = [
  'server',
  'client',
  'dev',
  'agent',
  'reconcile-local',
  'join',
  'token recover',
];

const { token } = createToken();
const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
test.after.always(() => rmSync(folder, { recursive: true }));

function save(content: string | Buffer): string {
  const file = join(folder, 'saved');
  writeFileSync(file, content);
  return file;
}

test('every command that calls a cluster accepts --url, --json, --token-file and --ca', t => {
  const check = (command: Command, name: string): void => {
    if ([...offlineCommands, ...certificateCommands].includes(name)) return;
    for (const child of command.commands) check(child, `${name} ${child.name()}`.trim());
    if (command.commands.length > 0) return;
    const flags = command.options.map(({ long }) => long);
    for (const flag of ['--url', '--json', '--token-file', '--ca']) {
      t.true(flags.includes(flag), `${name} ${flag}`);
    }
  };
  check(createProgram(), '');
});

test('readAccessOptions accepts a token file with CRLF, blank lines, a byte order mark or UTF-16 encoding', t => {
  const tokenWithBom = `\ufeff${token}\r\n`;
  const utf16 = () => Buffer.from(tokenWithBom, 'utf16le');
  for (const content of [token, `\n ${token} \n\n`, tokenWithBom, utf16(), utf16().swap16()]) {
    t.deepEqual(readAccessOptions({ tokenFile: save(content) }), { token });
  }
});

test('readAccessOptions rejects an invalid token or CA file with an error that names the file but does not reveal its content', t => {
  for (const content of ['', token.slice(0, -1), `${token}\n${token}`, `Bearer ${token}`]) {
    const file = save(content);
    for (const options of [{ tokenFile: file }, { ca: file }]) {
      const { message } = t.throws(() => readAccessOptions(options));
      t.true(message.includes(file));
      t.false(message.includes(token.slice(25, 40)));
    }
  }
});

test('--token-file overrides GOSSIP_RAFT_TOKEN', t => {
  const otherToken = createToken().token;
  process.env['GOSSIP_RAFT_TOKEN'] = `${otherToken}\r`;
  t.deepEqual(readAccessOptions({ tokenFile: save(token) }), { token });
  t.deepEqual(readAccessOptions({}), { token: otherToken });
});

for (const { title, run } of cliAccessCases) {
  test(title, t => t.notThrowsAsync(async () => run()));
}
