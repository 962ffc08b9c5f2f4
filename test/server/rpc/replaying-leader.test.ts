import test from 'ava';
import { view } from '../../../src/consensus/index.ts';
import type { ServerContext } from '../../../src/server/core/server-context.ts';
import { refuseIfReplaying } from '../../../src/server/rpc/rejections.ts';
import { applyAll, commitOnFollowers, makeLeader, replica } from '../../consensus/fixtures.ts';

test('a leader refuses writers with its progress until it has replayed its log', t => {
  const server = replica({ terms: [1, 1] });
  const context = { host: { view: () => view(server) } } as ServerContext;
  server.replay.isReplaying = true;
  makeLeader(server, 1000);
  commitOnFollowers(server, 1000);
  t.like(refuseIfReplaying(context), {
    reason: 'REFUSAL_TRANSFERRING',
    detail: 'the leader n0 is replaying its log, at entry 0 of 3',
  });
  applyAll(server, 9000);
  t.is(refuseIfReplaying(context), undefined);
});
