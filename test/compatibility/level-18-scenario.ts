import type { TestCluster } from '../fixtures/test-cluster.ts';
import { type Exchange, RecordingClient } from './scenario.ts';

/*
 * The requests for feature level 18, which adds no operation. The recorded cluster has a random
 * history, and a stream is continued from a snapshot. Recorded responses are matched by position, so
 * append new requests at the end.
 */

type Page = { entries: { seq: number }[] };

export async function probeLevel18(cluster: TestCluster): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  for (const name of ['snapshot', 'tail']) {
    const path = `/v1/entries?stream=traced-${name}`;
    const { entries } = await http.send<Page>(`GET ${path}`);
    await http.send(`GET ${path}&after=${entries[0]?.seq}`);
    // A rule has removed the entries of this stream.
    await http.attempt(`GET /v1/entries?stream=aged-${name}/brief/a&after=1`);
  }
  return http.exchanges;
}
