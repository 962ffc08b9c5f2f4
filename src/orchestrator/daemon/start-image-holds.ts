import { setTimeout as wait } from 'node:timers/promises';
import type { ClusterClient } from '../../client/cluster-client.ts';
import {
  type DeployedImage,
  type PinOptions,
  reconcileHolds,
} from '../drivers/container/pinned-images.ts';

const intervalMs = 30_000;
const timeoutMs = 5000;
const pageItems = 100;

/** Keeps the engine's holds equal to the cluster's pins. Returns a function that stops this. */
export function startImageHolds(
  client: ClusterClient,
  options: PinOptions,
  isEnabled: () => boolean,
): () => void {
  const stopping = new AbortController();
  const listDeployed = () => listDeployedImages(client, options.owner.node);
  const run = async (): Promise<never> => {
    for (;;) {
      await wait(intervalMs, undefined, { ref: false, signal: stopping.signal });
      // Conditions already report a missing engine or leader.
      if (isEnabled()) await reconcileHolds(options, listDeployed).catch(() => undefined);
    }
  };
  run().catch(() => undefined);
  return () => stopping.abort();
}

async function listDeployedImages(client: ClusterClient, server: string): Promise<DeployedImage[]> {
  const images: DeployedImage[] = [];
  const page = { start: undefined as string | undefined, limit: pageItems };
  do {
    const { answer, view } = await client.query(
      'services.list',
      page,
      { consistency: 'lease' },
      timeoutMs,
    );
    const locally = { consistency: 'local', server, minIndex: view.appliedIndex } as const;
    for (const { name: deployment } of answer.deployments) {
      const read = await client.query('services.images', { deployment }, locally, timeoutMs);
      images.push(...read.answer.images.map(image => ({ ...image, deployment })));
    }
    page.start = answer.next;
  } while (page.start !== undefined);
  return images;
}
