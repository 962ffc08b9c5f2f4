import { EventEmitter } from 'node:events';
import test from 'ava';
import { ConditionMonitor } from '../../../src/common/conditions/monitor.ts';
import { createClientHandlers } from '../../../src/server/rpc/client-service.ts';
import type { Refused } from '../../../src/transport/generated/gossipraft/Refused.ts';
import { ClientToServer } from '../../../src/transport/grpc/proto-definitions.ts';

type Reply = { readonly refused?: Refused; readonly ended?: Refused };

/**
 * A server context with only the cluster identity, the conditions and an idle apply loop. A handler
 * throws if it uses anything else before rejecting the request.
 */
const context = {
  applyLoop: { state: { isMidEntry: false } },
  conditions: new ConditionMonitor(undefined),
  cluster: () => ({ clusterId: 'an-id', clusterName: 'test' }),
};
const foreign = { clusterId: 'another-id', clusterName: 'test' };

/** The batched reply of the Queries RPC. */
type Replies = { readonly replies?: readonly { readonly reply: Reply }[] };

const flowControl = { pause: () => undefined, resume: () => undefined };

/** Calls a unary or streaming handler with a foreign cluster ID and returns its first reply. */
function invoke(name: string): Promise<Reply> {
  const handlers: Readonly<Record<string, unknown>> = createClientHandlers(context as never);
  const handle = handlers[name] as (call: unknown, callback?: unknown) => void;
  return new Promise(resolve => {
    const call = Object.assign(new EventEmitter(), {
      ...flowControl,
      request: foreign,
      sendMetadata: () => undefined,
      write: (reply: Reply & Replies) => resolve(reply.replies?.[0]?.reply ?? reply),
      // Ignore the argument: gRPC treats it as metadata, not as a message.
      end: () => undefined,
      writableLength: 0,
    });
    handle(call, (_: unknown, reply: Reply) => resolve(reply));
    call.emit('data', { ...foreign, queries: [{ id: 1 }], work: [] });
  });
}

test('every client RPC rejects a request addressed to another cluster', async t => {
  const names = Object.keys(ClientToServer.service);
  t.true(names.length >= 8);
  for (const name of names) {
    const { refused, ended } = await invoke(name);
    t.is((refused ?? ended)?.reason, 'REFUSAL_WRONG_CLUSTER', name);
  }
});

test('the server ends a PutEntries, Queries or Work stream when the client half-closes it', async t => {
  const handlers: Readonly<Record<string, unknown>> = createClientHandlers(context as never);
  for (const name of ['PutEntries', 'Queries', 'Work']) {
    const call = Object.assign(new EventEmitter(), {
      ...flowControl,
      sendMetadata: () => undefined,
    });
    const ended = new Promise<void>(resolve => Object.assign(call, { end: resolve }));
    (handlers[name] as (call: unknown) => void)(call);
    call.emit('end');
    await t.notThrowsAsync(ended, name);
  }
});
