import assert from 'node:assert/strict';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import type { Endpoints } from '../../../src/sdk/session/attempt.ts';
import { ReconnectPolicy } from '../../../src/sdk/session/reconnect-policy.ts';
import type { Case } from '../../fixtures/cases.ts';

const timeoutMs = 60_000;

function startStream(): ReconnectPolicy {
  const policy = new ReconnectPolicy({ endpointCount: 1 } as Endpoints, timeoutMs);
  policy.onItem();
  return policy;
}

/** Fails attempts until their delays exceed `forMs`. Returns whether the stream still continues. */
function outlasts(
  policy: ReconnectPolicy,
  code: 'overloaded' | 'noLeader',
  forMs: number,
): boolean {
  for (let waitedMs = 0; waitedMs <= forMs; waitedMs += policy.nextDelayMs())
    if (!policy.onFailure(new ClusterError(code, 'try again'))) return false;
  return true;
}

export const reconnectCases: readonly Case[] = [
  {
    title: 'a stream gives up once it has been refused for its time limit',
    run: () => assert.equal(outlasts(startStream(), 'overloaded', 2 * timeoutMs), false),
  },
  {
    title: 'neither an outage nor the refusals before the last item count towards the time limit',
    run: () => {
      const policy = startStream();
      for (let round = 0; round < 5; round += 1) {
        assert.ok(outlasts(policy, 'noLeader', 2 * timeoutMs));
        assert.ok(outlasts(policy, 'overloaded', timeoutMs / 2));
        policy.onItem();
      }
    },
  },
];
