import { routeRequest } from '../../api/calls/route-request.ts';
import {
  type SnapshotsBody,
  snapshotTimeoutMs,
  snapshotTurnsMax,
  takeSnapshots,
} from '../../client/cluster/take-snapshots.ts';
import type { ClientOptions } from '../support/access.ts';
import { printResult } from '../support/print.ts';
import { type Backends, withBackend } from '../support/with-backend.ts';

/** Leaves the gateway time to report a server that has timed out. */
export const gatewayTimeoutMs = snapshotTurnsMax * snapshotTimeoutMs + 60_000;

const backends: Backends<(erase: boolean) => Promise<SnapshotsBody>> = {
  grpc: client => erase => takeSnapshots(client, erase),
  gateway: gateway => async erase => {
    // Otherwise a URL that never responds would fail only after the long timeout.
    await gateway.request(routeRequest('GET /livez', {}));
    const request = routeRequest('POST /v1/snapshots', { body: { erase }, expects: 'erased' });
    return await gateway.probe(request, { timeoutMs: gatewayTimeoutMs });
  },
};

/** `gossip-raft snapshot`: takes a snapshot on every server, and optionally erases deleted data. */
export async function runSnapshot(
  options: ClientOptions & { readonly erase?: boolean },
): Promise<void> {
  const result = await withBackend(options, backends, run => run(options.erase === true));
  const action = result.erased ? 'took a snapshot and erased deleted data' : 'took a snapshot';
  const lines = result.servers.map(({ id, took_ms: tookMs, deleted_directories: names }) => {
    const deleted = names.length === 0 ? '' : `; deleted ${names.join(', ')}`;
    return `${id} ${action} in ${tookMs} ms${deleted}`;
  });
  printResult(options, result, [...lines, `done on every server, as of log entry ${result.index}`]);
}
