import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { StartupError } from '../../common/errors/startup-error.ts';
import { membersMax } from '../../common/types.ts';
import { findOrdinal, type PodNaming } from '../../config/stateful-set-settings.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';
import { DurableJsonAdapter } from '../../storage/metadata/metadata.ts';
import { type KubernetesApi, KubernetesError } from './kubernetes-api.ts';
import { countPodsForNewcomer, countPodsUpTo } from './pod-plan.ts';

const retryDelayMs = 1000;

/**
 * Returns how many pods the server lists at startup. A server that has been a member goes by its
 * data directory, so it restarts while Kubernetes is unreachable. Any other waits for Kubernetes.
 */
export async function countStartupPods(
  naming: PodNaming,
  api: KubernetesApi,
  { nodeId, dataRoot }: { readonly nodeId: string; readonly dataRoot: string },
  warn: (message: string) => void,
): Promise<number> {
  if (findOrdinal(naming, nodeId) === undefined) {
    throw new StartupError(
      `"${nodeId}" is not a pod of the StatefulSet ${naming.name}; expected a name from ` +
        `${naming.name}-0 to ${naming.name}-${membersMax - 1}`,
    );
  }
  const metadataPath = join(dataRoot, nodeId, 'metadata.json');
  const members = new DurableJsonAdapter(metadataPath, nodeFileSystem).read()?.config?.members;
  if (members !== undefined) return countPodsUpTo(naming, [nodeId, ...members.map(({ id }) => id)]);
  let lastMessage = '';
  for (;;) {
    try {
      const pods = { ...naming, replicas: await api.fetchReplicas() };
      return countPodsForNewcomer(pods, nodeId, await api.fetchPodsWithVolumes());
    } catch (error) {
      if (!(error instanceof KubernetesError)) throw error;
      if (error.message !== lastMessage)
        warn(`${error.message}; ${nodeId} is not a member yet, and starts once that works`);
      lastMessage = error.message;
      await wait(retryDelayMs);
    }
  }
}
