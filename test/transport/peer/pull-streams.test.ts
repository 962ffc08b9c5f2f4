import test from 'ava';
import { checkPullStreams, checkTailBytes } from './pull-streams.ts';

test('pulled entries arrive intact and in order despite loss, duplication and stream restarts', t => {
  t.is(checkPullStreams(300), undefined);
});

test('cached log entries do not retain larger shared buffers', t => {
  t.is(checkTailBytes(), undefined);
});
