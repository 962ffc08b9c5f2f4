import type { TestCluster } from '../fixtures/test-cluster.ts';
import { type Exchange, RecordingClient } from './scenario.ts';

/*
 * The requests for feature level 17: appends with a trace context. Recorded responses are matched by
 * position, so append new requests at the end of `probeLevel17`.
 */

type Round = 'snapshot' | 'tail' | 'new';

export async function writeLevel17(cluster: TestCluster, name: Round): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  const trace = { traceparent: `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`, baggage: 'to=Grüße' };
  const stream = `traced-${name}`;
  const then = [
    { op: 'put_all', entries: [{ n: 1 }, { n: 2 }], trace, stream, after: 0 },
    { op: 'put_all', entries: [{ n: 3 }], trace },
    { op: 'put_all', entries: [{ n: 4 }], stream },
  ];
  await http.send('POST /v1/txn', { then });
  return http.exchanges;
}

/** Reads what `writeLevel17` wrote, then continues to write on top of it. */
export async function probeLevel17(cluster: TestCluster): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  for (const name of ['snapshot', 'tail'] as const) {
    const { entries } = await http.send<{ entries: { seq: number }[] }>(
      `GET /v1/entries?stream=traced-${name}`,
    );
    await http.send(`GET /v1/entries?from=${entries[0]?.seq}&limit=4`);
  }
  return [...http.exchanges, ...(await writeLevel17(cluster, 'new'))];
}
