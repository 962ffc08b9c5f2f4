import test from 'ava';
import { servedLevelMin } from '../../../src/common/feature-levels.ts';
import { openSession } from '../../../src/server/rpc/writes/open-session.ts';
import type { OpenSessionReply } from '../../../src/transport/generated/gossipraft/OpenSessionReply.ts';
import { createOldLeader } from '../../host/core/upgrading-cases.ts';

for (const [missingIds, reason] of [
  [['n1'], 'REFUSAL_LEVEL'],
  [[], 'REFUSAL_TRANSFERRING'],
] as const) {
  test(`OpenSession answers ${reason} below level ${servedLevelMin} with ${missingIds.length} missing members`, async t => {
    const { context, proposals } = createOldLeader(missingIds);
    const reply = await new Promise<OpenSessionReply>(resolve =>
      openSession(context)({ nonce: 'n' } as never, resolve, 1000, {} as never, {} as never),
    );
    t.is(reply.refused?.reason, reason);
    t.deepEqual(proposals, []);
  });
}
