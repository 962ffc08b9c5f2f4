import test from 'ava';
import { checkPullStreams, checkTailBytes } from './pull-streams.ts';

test('replicated log entries reach the follower intact and in order despite message loss, duplication and stream restarts', t => {
  t.is(checkPullStreams(300), undefined);
});

test('log entries cached in memory do not keep larger shared buffers from being garbage-collected', t => {
  t.is(checkTailBytes(), undefined);
});
