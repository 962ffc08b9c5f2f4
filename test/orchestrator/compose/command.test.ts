import test from 'ava';
import {
  splitLikeCompose,
  splitLikePosix,
} from '../../../src/orchestrator/compose/syntax/split-command.ts';

test('splitLikePosix treats backslashes in quoted arguments as a shell does', t => {
  t.deepEqual(splitLikePosix(String.raw`sh -c "echo \$HOME"`)?.args, ['sh', '-c', 'echo $HOME']);
  t.deepEqual(splitLikePosix(String.raw`echo 'a\\b'"c"`)?.args, ['echo', String.raw`a\\bc`]);
});

test('splitLikeCompose ends the command at an unquoted shell operator', t => {
  t.deepEqual(splitLikeCompose('a "b;c" && d'), { args: ['a', 'b;c'], cutAt: '&' });
  t.deepEqual(splitLikeCompose('a 2>&1'), { args: ['a'], cutAt: '>' });
  t.is(splitLikeCompose('a "b'), undefined);
});
