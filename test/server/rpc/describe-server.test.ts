import test from 'ava';
import { describeServer } from '../../../src/server/rpc/describe-server.ts';
import type { DescribeServerReply } from '../../../src/transport/generated/gossipraft/DescribeServerReply.ts';

/** Creates a DescribeServer handler on a fake server with a manual role and timers. */
function createServer() {
  const view = { role: 'follower', term: 4, config: undefined, pathToLeader: [] };
  const electionListeners = new Set<() => void>();
  const timers = new Set<() => void>();
  const registerIn = (runs: Set<() => void>) => (run: () => void) => {
    runs.add(run);
    return () => runs.delete(run);
  };
  const context = {
    nodeId: 'n0',
    host: { view: () => view },
    requests: { onElected: registerIn(electionListeners) },
    timers: { after: (_: number, run: () => void) => registerIn(timers)(run) },
  };
  const handler = describeServer(context as never);
  const replies: unknown[] = [];
  return {
    ...{ view, elected: electionListeners, timers, replies },
    request: (leadsWithinMs: number): void => {
      const reply = ({ description }: DescribeServerReply): void => {
        replies.push(description?.leadsTerm);
      };
      handler(
        { isBrief: true, leadsWithinMs } as never,
        reply,
        1000,
        {} as never,
        {} as never,
      )?.catch(() => undefined);
    },
  };
}

test('DescribeServer waits up to leadsWithinMs for the server to become leader', t => {
  const { view, elected: electionListeners, timers, replies, request } = createServer();
  request(0);
  t.deepEqual(replies, [undefined]);

  request(500);
  for (const run of timers) run();
  t.deepEqual(replies, [undefined, undefined], 'the wait timed out');

  request(500);
  t.is(replies.length, 2);
  view.role = 'leader';
  for (const run of electionListeners) run();
  t.deepEqual(replies, [undefined, undefined, 4]);
  t.is(electionListeners.size + timers.size, 0, 'no listeners or timers remain');

  request(500);
  t.is(replies.length, 4, 'a leader replies immediately');
});
