import test from 'ava';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import {
  applyEntry,
  createReplicatedState,
} from '../../../src/machines/runtime/replicated-state.ts';
import { openSession } from '../../../src/server/rpc/writes/open-session.ts';
import type { OpenSessionReply } from '../../../src/transport/generated/gossipraft/OpenSessionReply.ts';
import { loadOldLogs } from '../../fixtures/old-logs.ts';
import { createOpenAccess } from '../../fixtures/open-access.ts';

const legacyEntries = loadOldLogs()[0]?.entries ?? [];
const upgrade = encodeCommand({ type: 'raiseLevel', level: 1 });

/**
 * Calls OpenSession on a leader that has yet to replay a log from release 0.1. `arrange` returns
 * the commands that follow that log, given the proposed one.
 */
async function openDuringReplay(arrange: (proposed: Uint8Array) => Uint8Array[]) {
  const state = createReplicatedState();
  const requests = {
    propose([proposed]: [Uint8Array], callback: (result: object) => void) {
      for (const entry of legacyEntries) applyEntry(state, entry);
      const payloads = arrange(proposed);
      const position = { term: 99, index: state.appliedIndex + 1 + payloads.indexOf(proposed) };
      for (const payload of payloads) {
        const index = state.appliedIndex + 1;
        applyEntry(state, { index, term: 99, wallMs: 1, kind: 'command', payload });
      }
      callback({ type: 'appended', position });
    },
    appliedAt: (_: object, callback: (isApplied: boolean) => void) => callback(true),
  };
  const context = {
    access: createOpenAccess(),
    applyLoop: { state },
    host: { view: () => ({ role: 'leader', membersBelow: () => ['n1'] }) },
    requests,
  };
  let reply: OpenSessionReply = {};
  const onReply = (value: OpenSessionReply): void => {
    reply = value;
  };
  await openSession(context as never)(
    { nonce: 'n' } as never,
    onReply,
    1000,
    {} as never,
    {} as never,
  );
  return reply;
}

test('OpenSession names the outdated members if its entry is applied to data from release 0.1', async t => {
  const { sessionId, refused } = await openDuringReplay(proposed => [proposed]);
  t.is(sessionId, undefined);
  t.is(refused?.reason, 'REFUSAL_LEVEL');
  t.regex(refused?.detail ?? '', /waiting for n1/);
});

test('OpenSession asks for a retry if the upgrade from release 0.1 follows its entry', async t => {
  const { sessionId, refused } = await openDuringReplay(proposed => [proposed, upgrade]);
  t.is(sessionId, undefined);
  t.is(refused?.reason, 'REFUSAL_TRANSFERRING');
});

test('OpenSession returns a session if the upgrade from release 0.1 precedes its entry', async t => {
  const reply = await openDuringReplay(proposed => [upgrade, proposed]);
  t.deepEqual(reply, { sessionId: legacyEntries.length + 2 });
});
