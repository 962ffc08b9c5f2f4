import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import test from 'ava';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { createApp } from '../../../src/gateway/app.ts';
import { StreamLimiter } from '../../../src/gateway/watch/stream-limiter.ts';
import { WatchHub } from '../../../src/gateway/watch/watch-hub.ts';
import { InMemoryGateway } from '../in-memory-gateway.ts';

/** A cluster with five entries in `history`. It elects a leader just after the first query. */
function createClient(history: string): ClusterClient {
  let queryCount = 0;
  return {
    query: async () => {
      queryCount += 1;
      if (queryCount === 1) throw new ClusterError('noLeader', 'no leader');
      return { answer: { entries: [], lastSeq: 5, firstKept: 1, history }, view: {} };
    },
    watch: ({ onEnd }: { onEnd(error: ClusterError): void }) => {
      if (history !== '0') setImmediate(onEnd, new ClusterError('restored', 'restored'));
      return { close: () => undefined };
    },
  } as unknown as ClusterClient;
}

for (const [history, code] of [
  ['new', 'restored'],
  ['0', 'future'],
] as const) {
  test(`a tail that resumes without a leader, beyond the end of history ${history}, ends with ${code}`, async t => {
    const [client, streams] = [createClient(history), new StreamLimiter(10)];
    const watches = new WatchHub(streams);
    const gateway = new InMemoryGateway(context =>
      createApp({ ...context, client, streams, watches }),
    );
    const server = createServer(gateway.listener).listen(0, '127.0.0.1');
    t.teardown(() => server.close().closeAllConnections());
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const response = await fetch(`http://127.0.0.1:${port}/v1/entries/tail?from=9&history=0`);
    t.is(/^event:end\ndata:\{"code":"(\w+)"/m.exec(await response.text())?.[1], code);
  });
}
