import test from 'ava';
import { commandSchema } from '../../../src/orchestrator/compose/command.ts';

test('backslashes in a quoted command argument follow POSIX shell rules', t => {
  t.deepEqual(commandSchema.parse(String.raw`sh -c "echo \$HOME"`), ['sh', '-c', 'echo $HOME']);
  t.deepEqual(commandSchema.parse(String.raw`echo 'a\\b'"c"`), ['echo', String.raw`a\\bc`]);
});
