import { readFileSync } from 'node:fs';
import test from 'ava';
import { findCommand, listUrlCommands } from './list-commands.ts';
import { benchRow, gatewayRows, grpcRows } from './url-commands.ts';

test('every command that accepts --url has a row in url-commands.ts', t => {
  const rows = [...Object.values(gatewayRows).flat(), ...grpcRows, benchRow];
  const covered = rows.map(findCommand);
  t.false(covered.includes(undefined), 'a row runs a command that does not exist');
  t.deepEqual(
    listUrlCommands().filter(name => !covered.includes(name)),
    [],
  );
});

test('the manual lists every command that needs gRPC with --url', t => {
  const manual = readFileSync('docs/reference/cli.md', 'utf8');
  const [, section = ''] = /### Commands that need gRPC\n(.*?)\n#/s.exec(manual) ?? [];
  for (const row of grpcRows) t.true(section.includes(`\`${findCommand(row)}`), row.line);
});
