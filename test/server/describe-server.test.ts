import test from 'ava';
import { describeServer } from '../../src/server/rpc/describe-server.ts';
import type { DescribeServerReply } from '../../src/transport/generated/gossipraft/DescribeServerReply.ts';

/** Creates a DescribeServer handler on a fake server with a manual role and timers. */
function server() {
  const view = { role: 'follower', term: 4, config: undefined };
  const elected = new Set<() => void>();
  const timers = new Set<() => void>();
  const onceIn = (runs: Set<() => void>) => (run: () => void) => {
    runs.add(run);
    return () => runs.delete(run);
  };
  const context = {
    nodeId: 'n0',
    host: { view: () => view },
    requests: { onElected: onceIn(elected) },
    timers: { after: (_: number, run: () => void) => onceIn(timers)(run) },
  };
  const ask = describeServer(context as never);
  const replies: unknown[] = [];
  return {
    ...{ view, elected, timers, replies },
    ask: (leadsWithinMs: number): void => {
      const reply = ({ description }: DescribeServerReply): void => {
        replies.push(description?.leadsTerm);
      };
      ask({ isBrief: true, leadsWithinMs } as never, reply, 1000)?.catch(() => undefined);
    },
  };
}

test('DescribeServer waits up to leadsWithinMs for the server to become leader', t => {
  const { view, elected, timers, replies, ask } = server();
  ask(0);
  t.deepEqual(replies, [undefined]);

  ask(500);
  for (const run of timers) run();
  t.deepEqual(replies, [undefined, undefined], 'the wait timed out');

  ask(500);
  t.is(replies.length, 2);
  view.role = 'leader';
  for (const run of elected) run();
  t.deepEqual(replies, [undefined, undefined, 4]);
  t.is(elected.size + timers.size, 0, 'no listeners or timers remain');

  ask(500);
  t.is(replies.length, 4, 'a leader replies immediately');
});
