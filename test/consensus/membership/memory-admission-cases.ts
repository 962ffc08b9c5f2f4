import assert from 'node:assert/strict';
import { mebibyte } from '../../../src/common/types.ts';
import { view } from '../../../src/consensus/index.ts';
import { findMember } from '../../../src/consensus/state/quorum.ts';
import type { Replica } from '../../../src/consensus/state/replica.ts';
import type { MemberChange } from '../../../src/consensus/state/types.ts';
import type { Case } from '../../fixtures/cases.ts';
import { makeLeader, nodeId, replica, stepAt } from '../fixtures.ts';
import { acknowledge, change, firstResponse, freshFact, put, remove } from './leader-fixtures.ts';

const forcedPut: MemberChange = { type: 'put', id: nodeId('n3'), address: 'n3:1', isForced: true };

function acknowledgeAll(server: Replica): void {
  for (const id of ['n1', 'n2']) acknowledge(server, 1100, id);
}

/** Returns n0 as the leader of a cluster that holds 60 MiB. */
function createLeader(): Replica {
  const server = replica({});
  makeLeader(server, 1000);
  acknowledgeAll(server);
  const { index } = server.commit;
  stepAt(server, 1100, { type: 'applied', index, commandLevel: 0, stateBytes: 60 * mebibyte });
  return server;
}

/** Lets n3 ask to join, and returns whether the leader has admitted it. */
function offer(server: Replica, budgetMiB: number): boolean {
  acknowledgeAll(server);
  acknowledge(server, 1100, 'n3', { ...freshFact('n3'), memoryBudgetBytes: budgetMiB * mebibyte });
  return findMember(server.config, nodeId('n3'))?.directoryId !== undefined;
}

export const memoryAdmissionCases: readonly Case[] = [
  {
    title: 'an added server whose memory budget is below the usage joins only with more memory',
    run: () => {
      const server = createLeader();
      change(server, 1100, put('n3'));
      assert.equal(offer(server, 32), false);
      assert.deepEqual(
        view(server).smallJoiners.map(({ id }) => id),
        ['n3'],
      );
      assert.equal(offer(server, 60), true);
      assert.deepEqual(view(server).smallJoiners, []);
    },
  },
  {
    title: 'a request to add a running server whose memory budget is too small is refused',
    run: () => {
      const server = createLeader();
      offer(server, 32);
      const response = JSON.stringify(firstResponse(change(server, 1100, put('n3'))));
      assert.match(
        response,
        /unsafeChange.*budget is 32 MiB, but the cluster holds 60 MiB.*--force/,
      );
      assert.equal(findMember(server.config, nodeId('n3')), undefined);
    },
  },
  {
    title: 'a forced request admits a small server that is already awaited',
    run: () => {
      const server = createLeader();
      change(server, 1100, put('n3'));
      assert.equal(offer(server, 32), false);
      change(server, 1100, forcedPut);
      assert.equal(offer(server, 32), true);
    },
  },
  {
    title: 'a forced addition that is withdrawn does not exempt the next one',
    run: () => {
      const server = createLeader();
      for (const request of [forcedPut, remove('n3'), put('n3')]) {
        change(server, 1100, request);
        acknowledgeAll(server);
      }
      assert.equal(offer(server, 32), false);
    },
  },
];
