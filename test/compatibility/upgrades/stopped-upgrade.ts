import type { TestCluster } from '../../fixtures/test-cluster.ts';

/** Stops the gateway and every server, and then starts the gateway and `ids` with the current build. */
export async function upgradeStopped(cluster: TestCluster, ids = cluster.ids): Promise<void> {
  await cluster.kill('client', ...cluster.ids);
  for (const id of ids) cluster.startServer(id);
  cluster.startGateway();
  await cluster.leader();
}
