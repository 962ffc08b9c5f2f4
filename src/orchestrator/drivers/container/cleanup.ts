import { type ContainerEngine, isMissing } from './container-engine.ts';
import { deploymentIn, filterOf, type Labels, startKeyIn } from './container-labels.ts';
import { untilDone } from './retry.ts';

/* Removes containers, networks and volumes, which an engine otherwise keeps forever. */

const retryMs = 250;

/** Removes all containers and networks with these labels. Named volumes are kept. */
export const removeAll = (engine: ContainerEngine, labels: Labels): Promise<void> =>
  // Retry, because the engine may be unresponsive or still busy with one of the resources.
  untilDone(() => removeOnce(engine, labels), retryMs);

async function removeOnce({ api }: ContainerEngine, labels: Labels): Promise<void> {
  const filter = filterOf(labels);
  const containers = await api.listContainers({ all: true, ...filter });
  // `v` also removes the container's anonymous volumes, which nothing else uses.
  const removal = { force: true, v: true };
  await Promise.all(
    containers.map(({ Id }) => api.getContainer(Id).remove(removal).catch(unlessMissing)),
  );
  const networks = await api.listNetworks(filter);
  await Promise.all(networks.map(({ Id }) => api.getNetwork(Id).remove().catch(unlessMissing)));
}

function unlessMissing(error: unknown): void {
  if (!isMissing(error)) throw error;
}

/** Removes the networks of instance runs that no longer have containers. */
export async function removeNetworks(
  { api }: ContainerEngine,
  labels: Labels,
  isUsed: (start: string) => boolean,
): Promise<void> {
  for (const { Id, Labels } of await api.listNetworks(filterOf(labels))) {
    if (!isUsed(startKeyIn(Labels ?? {}))) await api.getNetwork(Id).remove().catch(unlessMissing);
  }
}

/** Removes the volumes of deleted deployments. Other volumes are kept for future instances. */
export async function removeVolumes(
  { api }: ContainerEngine,
  labels: Labels,
  isThere: (deployment: string) => Promise<boolean>,
): Promise<void> {
  const { Volumes } = await api.listVolumes(filterOf(labels));
  for (const { Name, Labels } of Volumes ?? []) {
    const deployment = deploymentIn(Labels);
    if (deployment === undefined || (await isThere(deployment))) continue;
    await api.getVolume(Name).remove().catch(unlessMissing);
  }
}
