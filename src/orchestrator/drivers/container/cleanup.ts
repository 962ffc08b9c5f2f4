import { type ContainerEngine, isMissing } from './container-engine.ts';
import { deploymentIn, filterOf, type Labels, startKeyIn } from './container-labels.ts';
import { untilDone } from './retry.ts';

/* What engines keep until somebody takes it away. */

const retryMs = 250;

/** Resolves once the engine has nothing with these labels any more but volumes. */
export const removeAll = (engine: ContainerEngine, labels: Labels): Promise<void> =>
  // It may be silent, or not done with something of it.
  untilDone(() => removeOnce(engine, labels), retryMs);

async function removeOnce({ api }: ContainerEngine, labels: Labels): Promise<void> {
  const filter = filterOf(labels);
  const containers = await api.listContainers({ all: true, ...filter });
  // Volumes without a name are of nobody else.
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

/** Networks of starts that have no container any more. */
export async function removeNetworks(
  { api }: ContainerEngine,
  labels: Labels,
  isUsed: (start: string) => boolean,
): Promise<void> {
  for (const { Id, Labels } of await api.listNetworks(filterOf(labels))) {
    if (!isUsed(startKeyIn(Labels ?? {}))) await api.getNetwork(Id).remove().catch(unlessMissing);
  }
}

/** Volumes stay for the next instance, as long as there is a deployment to have one. */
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
