import { EventEmitter } from 'node:events';
import test from 'ava';
import { clientService } from '../../../src/server/rpc/client-service.ts';
import type { Refused } from '../../../src/transport/generated/gossipraft/Refused.ts';
import { ClientToServer } from '../../../src/transport/grpc/proto-definitions.ts';

type Reply = { readonly refused?: Refused; readonly ended?: Refused };

/** A context in which nothing but the cluster may be looked at before a request is refused. */
const context = { cluster: () => ({ clusterId: 'an-id', clusterName: 'test' }) };
const foreign = { clusterId: 'another-id', clusterName: 'test' };

/** Of a message with many queries, the first answer. */
type Replies = { readonly replies?: readonly { readonly reply: Reply }[] };

/** Asks it as its kind wants to be asked, and waits for what comes back. */
function ask(name: string): Promise<Reply> {
  const handlers: Readonly<Record<string, unknown>> = clientService(context as never);
  const handle = handlers[name] as (call: unknown, callback?: unknown) => void;
  return new Promise(resolve => {
    const call = Object.assign(new EventEmitter(), {
      request: foreign,
      sendMetadata: () => undefined,
      write: (reply: Reply & Replies) => resolve(reply.replies?.[0]?.reply ?? reply),
      // What gRPC is given here it takes for metadata.
      end: () => undefined,
      writableLength: 0,
    });
    handle(call, (_: unknown, reply: Reply) => resolve(reply));
    call.emit('data', { ...foreign, queries: [{ id: 1 }] });
  });
}

test('whatever is asked, it is refused when another cluster is meant', async t => {
  const names = Object.keys(ClientToServer.service);
  t.true(names.length >= 8);
  for (const name of names) {
    const { refused, ended } = await ask(name);
    t.is((refused ?? ended)?.reason, 'REFUSAL_WRONG_CLUSTER', name);
  }
});

test('a stream that its client has ended is ended here, too: it waits for our last word', async t => {
  const handlers: Readonly<Record<string, unknown>> = clientService(context as never);
  for (const name of ['PutEntries', 'Queries', 'Work']) {
    const call = Object.assign(new EventEmitter(), { sendMetadata: () => undefined });
    const ended = new Promise<void>(resolve => Object.assign(call, { end: resolve }));
    (handlers[name] as (call: unknown) => void)(call);
    call.emit('end');
    await t.notThrowsAsync(ended, name);
  }
});
