import { setTimeout as wait } from 'node:timers/promises';
import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Workloads } from '../../config/cluster-configuration.ts';
import type { CredentialStore } from '../../security/credential-store.ts';
import type { ResourceOwner } from '../drivers/container/container-labels.ts';
import { DockerDriver } from '../drivers/container/docker-driver.ts';
import { withPinnedImages } from '../drivers/container/pinned-images.ts';
import type { AgentServerOptions } from '../proxy/agent-server.ts';
import type { Driver } from '../spec/driver.ts';
import { createClaimStore } from '../volumes/claim-store.ts';
import { createEngineCopyStore } from '../volumes/engine-copy-store.ts';
import { EngineVolumes } from '../volumes/engine-volumes.ts';
import { downloadTransfer, serveTransfer, type TransferId } from '../volumes/transfer.ts';
import { VolumeInventory } from '../volumes/volume-inventory.ts';
import { type VolumeBackend, VolumeManager } from '../volumes/volume-manager.ts';
import type { ClusterAgentBackend } from './cluster-backend.ts';
import { getEnabledDrivers } from './select-drivers.ts';
import { startImageHolds } from './start-image-holds.ts';

type VolumeOptions = {
  readonly owner: ResourceOwner;
  readonly workloads: Workloads;
  readonly client: ClusterClient;
  readonly credentials: CredentialStore;
  readonly backend: ClusterAgentBackend;
};

type VolumeService<Name> = Required<Pick<AgentServerOptions, 'serveVolume'>> & {
  /** The drivers, which now start each instance on its current volumes and its pinned images. */
  readonly drivers: ReadonlyMap<Name, Driver>;
  wake(): void;
  close(): void;
};

const pollIntervalMs = 1000;
const queryTimeoutMs = 5000;
/** How often, and how far apart, the source looks for a move that its server has yet to apply. */
const catchUp = { attempts: 100, delayMs: 200 };

/** Starts claiming, copying, serving, reporting and deleting the node's volumes. */
export function startVolumes<Name>(
  drivers: ReadonlyMap<Name, Driver>,
  { owner, workloads, client, credentials, backend }: VolumeOptions,
): VolumeService<Name> {
  const { node } = owner;
  const docker = [...drivers.values()].find(driver => driver instanceof DockerDriver);
  const getEngine = async () => docker?.getEngine();
  const store = new EngineVolumes({
    owner,
    allow: workloads.allow,
    getEngine,
    async download({ deployment, attempt, transfers }, index, signal) {
      const source = transfers[index]?.source.node ?? '';
      const readOptions = { consistency: 'local', server: node } as const;
      const { answer } = await client.query('services.nodes', {}, readOptions, queryTimeoutMs);
      const endpoint = answer.nodes.find(({ name }) => name === source)?.standing?.door;
      if (endpoint === undefined) throw new Error(`the agent of ${source} is not running`);
      const agent = { ...endpoint, node: source };
      return downloadTransfer(agent, credentials.current, { deployment, attempt, index }, signal);
    },
  });
  const manager = new VolumeManager({ node, backend, store, wait });
  const copyStores = {
    docker: createEngineCopyStore(owner, getEngine),
    kubernetes: createClaimStore(owner),
  };
  const inventories = new Map(
    Object.entries(copyStores).map(([driver, copyStore]) => [
      driver,
      new VolumeInventory({ node, driver, backend, store: copyStore }),
    ]),
  );
  const wake = (): void => {
    // An edit of the allow list can enable a driver.
    const enabled = getEnabledDrivers(workloads).flatMap(driver => inventories.get(driver) ?? []);
    for (const task of [manager, ...enabled]) task.poll().catch(() => undefined);
  };
  const timer = setInterval(wake, pollIntervalMs).unref();
  const pinOptions = { owner, allow: workloads.allow, getEngine, backend };
  const stopHolds = startImageHolds(client, pinOptions, () =>
    getEnabledDrivers(workloads).includes('docker'),
  );
  // The image is chosen first, because it can declare volumes.
  const wrap = (driver: Driver): Driver =>
    driver === docker
      ? withPinnedImages(manager.wrapDriver(driver, true), pinOptions)
      : manager.wrapDriver(driver, false);
  return {
    drivers: new Map(Array.from(drivers, ([name, driver]) => [name, wrap(driver)])),
    serveVolume: (request, response) =>
      serveTransfer(request, response, async (id, signal) =>
        store.read(await findSourceVolume(backend, node, id, signal), signal),
      ),
    wake,
    close: () => {
      clearInterval(timer);
      stopHolds();
      manager.close();
    },
  };
}

/** Returns the volume that a move in progress copies from this node. No other can be read. */
export async function findSourceVolume(
  backend: Pick<VolumeBackend, 'listVolumes'>,
  node: string,
  { deployment, attempt, index }: TransferId,
  signal: AbortSignal,
) {
  for (let count = 0; count < catchUp.attempts; count += 1) {
    const state = await backend.listVolumes().catch(() => undefined);
    const move = state?.moves.find(other => other.deployment === deployment);
    if (move !== undefined && move.attempt >= attempt) {
      const { source } = move.transfers[index] ?? {};
      if (move.phase === 'copying' && move.attempt === attempt && source?.node === node)
        return source;
      break;
    }
    await wait(catchUp.delayMs, undefined, { signal });
  }
  throw new Error('no move in progress copies this volume');
}
